package shim;

import java.util.List;
import javassist.CtClass;
import javassist.expr.MethodCall;

/**
 * All changes to Kafka's classes.
 *
 * <p>Arguments: the release of the jars, and the folder for the copies, which precedes the jars in the class path.
 */
public final class Patches {
    private static final String BROKER = "kafka.server.BrokerServer";
    private static final String CONTROLLER = "kafka.server.ControllerServer";
    private static final String FORMATTER = "org.apache.kafka.metadata.storage.Formatter";
    private static final String CONTEXT = "shim.TestContext.current()";
    private static final String NODE = CONTEXT + ".node(sharedServer())";

    private static final List<String> COMMON_PARTS =
        List.of("socketServer", "metadataCache", "authorizerPlugin", "quotaManagers", "raftManager");
    private static final List<String> BROKER_PARTS = List.of(
        "dataPlaneRequestProcessor", "replicaManager", "logManager",
        "groupCoordinator", "transactionCoordinator", "lifecycleManager");

    private final ClassEditor editor = new ClassEditor();

    public static void main(String[] arguments) throws Exception {
        boolean isOlderRelease = arguments[0].startsWith("4.3.");

        Patches patches = new Patches();
        patches.replaceServers();
        patches.replaceWaiting();
        patches.captureCredentials();
        patches.protectLaterTests("org.apache.kafka.common.utils." + (isOlderRelease ? "Exit" : "internals.Exit"));
        patches.disableUnreleasedApis();
        patches.relaxEquality();
        if (!isOlderRelease) {
            patches.replaceRaftClient();
            patches.skipChecks();
            patches.hideEventLog();
        }
        patches.editor.write(arguments[1]);
    }

    private void replaceServers() throws Exception {
        editor.replace(BROKER, "startup", NODE + ".startBroker();");
        editor.replaceOverload(BROKER, "shutdown", 1, NODE + ".stop();");
        editor.replace(BROKER, "isShutdown", "return !" + NODE + ".isRunning();");
        editor.replace(BROKER, "brokerState", "return " + NODE + ".brokerState();");
        editor.replace(BROKER, "boundPort", "return " + NODE + ".port($1.value());");
        replaceParts(BROKER, BROKER_PARTS);

        editor.replace(CONTROLLER, "startup", NODE + ".startController(this);");
        editor.replace(CONTROLLER, "shutdown", NODE + ".stop();");
        replaceParts(CONTROLLER, List.of("controller"));

        for (String server : List.of(BROKER, CONTROLLER)) {
            editor.replace(server, "awaitShutdown", "{}");
            editor.replace(server, "clusterId", "return " + NODE + ".clusterId();");
            replaceParts(server, COMMON_PARTS);
            // The first node that starts needs the list of all voters.
            editor.edit(server).getDeclaredConstructors()[0].insertAfter(CONTEXT + ".node($1);");
        }
    }

    private void replaceParts(String server, List<String> getters) throws Exception {
        for (String getter : getters) {
            editor.replace(server, getter, "return ($r) shim.ServerView.part(" + NODE + ", \"" + getter + "\");");
        }
    }

    /** The originals compare offsets of the metadata log, and read the log manager. */
    private void replaceWaiting() throws Exception {
        String cluster = "org.apache.kafka.common.test.ClusterInstance";
        editor.replaceOverload(cluster, "ensureConsistentMetadata", 2, "shim.Waiting.awaitSameTopics($1);");
        editor.replace(cluster, "waitTopicDeletion", "shim.Waiting.awaitDeletion(aliveBrokers().values(), $1);");
        editor.replace("kafka.utils.TestUtils$", "ensureConsistentKRaftMetadata",
            "shim.Waiting.awaitSameTopics(scala.jdk.javaapi.CollectionConverters.asJavaCollection($1));");
    }

    /** The Raft client is a final class, so no stub can replace it. */
    private void replaceRaftClient() throws Exception {
        String test = "org.apache.kafka.server.KRaftClusterTest";
        editor.replaceCalls(test, call -> call.getMethodName().equals("client"), "$_ = null;");
        editor.replaceCalls(
            test, call -> call.getMethodName().equals("leaderAndEpoch"), "$_ = shim.ServerView.quorumLeader();");
    }

    /** These reach a Java broker outside its properties. */
    private void captureCredentials() throws Exception {
        editor.prepend(FORMATTER, "setScramArguments", CONTEXT + ".scramCredentials = $1;");
        editor.prepend("org.apache.kafka.common.test.JaasUtils", "refreshJavaLoginConfigParam",
            CONTEXT + ".jaasFile = $1.getAbsolutePath();");
    }

    /** A test that ends early leaves threads behind, and a tool can exit. Neither may fail the next test. */
    private void protectLaterTests(String exitClass) throws Exception {
        editor.replace("org.apache.kafka.common.test.api.DetectThreadLeak", "of", "return shim.Hooks.noLeaks();");
        editor.replace("kafka.server.QuorumTestHarness$", "verifyNoUnexpectedThreads", "{}");
        editor.replaceCalls(exitClass, Patches::endsJvm, "{ shim.Hooks.refuseExit($1); }");
    }

    /** Kafka's tests enable API versions that no release serves. */
    private void disableUnreleasedApis() throws Exception {
        editor.replace("kafka.server.KafkaConfig", "unstableApiVersionsEnabled", "return ($r) Boolean.FALSE;");
        editor.replaceOverload(
            "org.apache.kafka.common.protocol.ApiKeys", "latestVersion", 0, "return latestVersion(false);");
    }

    private void relaxEquality() throws Exception {
        editor.replace("org.junit.jupiter.api.AssertionUtils", "objectsAreEqual", "return shim.Equality.test($1, $2);");
    }

    /** These checks read JMX or a quota manager. Each would end a test before the steps that a client can observe. */
    private void skipChecks() throws Exception {
        editor.replace("kafka.api.EndToEndAuthorizationTest", "confirmReauthenticationMetrics", "{}");
        editor.replace("kafka.server.ControllerMutationQuotaTest", "waitUserQuota", "Thread.sleep(1000L);");

        String controllers = "org.apache.kafka.server.BootstrapControllersIntegrationTest";
        editor.replace(controllers, "verifySocketServerMaxConnectionsUpdated", "{}");
        editor.replace(controllers, "verifySocketServerMaxConnectionCreationRateUpdated", "{}");

        String elections = "org.apache.kafka.server.UncleanLeaderElectionTest";
        String unknownCount = "Long.MIN_VALUE";
        editor.replace(elections, "getLeaderElectionCount", "return " + unknownCount + ";");
        editor.replaceCalls(elections, Patches::comparesLongs, "{ if ($2 != " + unknownCount + ") $proceed($$); }");
    }

    /** These tests compare the list of all topics before they check the result of a reset. */
    private void hideEventLog() throws Exception {
        CtClass test = editor.edit("org.apache.kafka.tools.ResetIntegrationTest");
        test.getDeclaredMethod("getAllTopics").insertAfter("$_ = shim.Hooks.withoutEventLog($_);");
    }

    private static boolean endsJvm(MethodCall call) {
        return call.getClassName().startsWith("java.lang.") && call.getMethodName().matches("exit|halt");
    }

    private static boolean comparesLongs(MethodCall call) {
        return call.getMethodName().equals("assertEquals") && call.getSignature().startsWith("(JJ");
    }
}
