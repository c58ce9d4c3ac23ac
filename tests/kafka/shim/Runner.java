package shim;

import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectMethod;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the methods of one test class that have no result yet.
 *
 * <p>Arguments: the class, the folder of its results, and a regular expression for the names of methods.
 */
public final class Runner {
    private static final String TEST_TIMEOUT = "150s";

    public static void main(String[] arguments) {
        int status = 0;
        try {
            run(arguments[0], Path.of(arguments[1]), arguments[2]);
        } catch (Throwable error) {
            error.printStackTrace();
            status = 1;
        }

        // Failed tests leave threads of their clients behind.
        Runtime.getRuntime().halt(status);
    }

    private static void run(String testClass, Path folder, String methodPattern) throws Exception {
        Launcher launcher = LauncherFactory.create();
        TestContext.begin(folder);

        for (MethodSource method : integrationTests(launcher, testClass)) {
            String name = method.getMethodName();
            Path resultFile = folder.resolve(name + ".tsv");
            if (!name.matches(methodPattern) || Files.exists(resultFile)) {
                continue;
            }

            TestContext context = TestContext.begin(Files.createDirectories(folder.resolve(name)));
            ResultListener results = new ResultListener(context);
            launcher.execute(request(selectMethod(method.getJavaClass(), method.getJavaMethod())), results);
            context.end();
            Files.write(resultFile, results.lines());
        }
    }

    private static List<MethodSource> integrationTests(Launcher launcher, String testClass) {
        TestPlan plan = launcher.discover(request(selectClass(testClass)));
        List<MethodSource> methods = new ArrayList<>();
        for (TestIdentifier root : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(root)) {
                if (test.getSource().orElse(null) instanceof MethodSource method) {
                    methods.add(method);
                }
            }
        }

        // Beside methods that declare a cluster, the others are unit tests, which would pass without a broker.
        List<MethodSource> withCluster = methods.stream().filter(Runner::declaresCluster).toList();
        return withCluster.isEmpty() ? methods : withCluster;
    }

    private static boolean declaresCluster(MethodSource method) {
        return Arrays.stream(method.getJavaMethod().getAnnotations())
            .map(annotation -> annotation.annotationType().getSimpleName())
            .anyMatch(List.of("ClusterTest", "ClusterTests", "ClusterTemplate")::contains);
    }

    private static LauncherDiscoveryRequest request(DiscoverySelector selector) {
        return LauncherDiscoveryRequestBuilder.request()
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.default", TEST_TIMEOUT)
            .selectors(selector)
            .build();
    }
}
