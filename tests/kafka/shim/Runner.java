package shim;

import static org.junit.platform.commons.support.HierarchyTraversalMode.TOP_DOWN;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectMethod;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.platform.commons.support.ReflectionSupport;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.discovery.MethodSelector;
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
    private static final String SHARED_CLUSTER = "shared-cluster";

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

        List<MethodSource> methods = integrationTests(launcher, testClass).stream()
            .filter(method -> method.getMethodName().matches(methodPattern))
            .filter(method -> !Files.exists(resultFile(folder, method.getMethodName())))
            .toList();

        if (methods.stream().anyMatch(Runner::usesSharedCluster)) {
            execute(launcher, methods, folder, SHARED_CLUSTER);
            return;
        }
        for (MethodSource method : methods) {
            execute(launcher, List.of(method), folder, method.getMethodName());
        }
    }

    private static void execute(Launcher launcher, List<MethodSource> methods, Path folder, String contextName)
            throws Exception {
        TestContext context = TestContext.begin(Files.createDirectories(folder.resolve(contextName)));
        ResultListener results = new ResultListener(context, methods);
        List<MethodSelector> selectors =
            methods.stream().map(method -> selectMethod(method.getJavaClass(), method.getJavaMethod())).toList();
        launcher.execute(request(selectors), results);
        context.end();

        for (MethodSource method : methods) {
            Files.write(resultFile(folder, method.getMethodName()), results.lines(method));
        }
    }

    private static Path resultFile(Path folder, String method) {
        return folder.resolve(method + ".tsv");
    }

    /** Tests of Streams and Connect keep clusters in static fields. Those can start only once in a JVM. */
    private static boolean usesSharedCluster(MethodSource method) {
        return !ReflectionSupport.findFields(method.getJavaClass(), Runner::isSharedCluster, TOP_DOWN).isEmpty();
    }

    private static boolean isSharedCluster(Field field) {
        return Modifier.isStatic(field.getModifiers()) && field.getGenericType().getTypeName().contains(".Embedded");
    }

    private static List<MethodSource> integrationTests(Launcher launcher, String testClass) {
        TestPlan plan = launcher.discover(request(List.of(selectClass(testClass))));
        List<MethodSource> methods = new ArrayList<>();
        for (TestIdentifier root : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(root)) {
                if (test.getSource().orElse(null) instanceof MethodSource method && isOfClass(method, testClass)) {
                    methods.add(method);
                }
            }
        }

        // Beside methods that declare a cluster, the others are unit tests, which would pass without a broker.
        List<MethodSource> withCluster = methods.stream().filter(Runner::declaresCluster).toList();
        return withCluster.isEmpty() ? methods : withCluster;
    }

    /** A nested class repeats the methods with other settings. */
    private static boolean isOfClass(MethodSource method, String testClass) {
        return method.getClassName().equals(testClass);
    }

    private static boolean declaresCluster(MethodSource method) {
        return Arrays.stream(method.getJavaMethod().getAnnotations())
            .map(annotation -> annotation.annotationType().getSimpleName())
            .anyMatch(List.of("ClusterTest", "ClusterTests", "ClusterTemplate")::contains);
    }

    private static LauncherDiscoveryRequest request(List<? extends DiscoverySelector> selectors) {
        return LauncherDiscoveryRequestBuilder.request()
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.default", TEST_TIMEOUT)
            .selectors(selectors)
            .build();
    }
}
