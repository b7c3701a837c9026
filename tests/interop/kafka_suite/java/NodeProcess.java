package moldau.suite;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;

/** One node of moldau or of Apache Kafka, as a child process. It keeps its ports and directories across restarts. */
public final class NodeProcess {
    /** moldau's program. Without it, the nodes are Apache Kafka's. */
    private static final String MOLDAU = System.getProperty("suite.moldau");
    private static final List<NodeProcess> NODES_OF_TEST = new CopyOnWriteArrayList<>();
    private static final List<String> CRASHES = new CopyOnWriteArrayList<>();
    /** The folder for the logs of the running test. */
    static volatile Path logFolder;

    final int id;
    final ClusterLayout layout;
    final KafkaConfig config;
    private volatile Path log;
    private volatile Process process;
    private volatile boolean withBroker;
    private volatile boolean wasReady;

    public NodeProcess(int id, ClusterLayout layout) {
        this.id = id;
        this.layout = layout;
        withBroker = layout.isBroker(id);
        config = new KafkaConfig(layout.properties(id, withBroker), false);
    }

    /** Kills the nodes that the test has left, and describes those that had ended by themselves. */
    static List<String> finishTest() {
        NODES_OF_TEST.forEach(NodeProcess::kill);
        NODES_OF_TEST.clear();
        List<String> crashes = List.copyOf(CRASHES);
        CRASHES.clear();
        return crashes;
    }

    boolean runsBroker() {
        return process != null && withBroker;
    }

    boolean runsController() {
        return process != null && layout.isController(id);
    }

    public synchronized void launch() {
        // A cluster in a static field is started again for each test of its class.
        log = logFolder.resolve("node-" + id + ".log");
        NODES_OF_TEST.add(this);
        try {
            Properties properties = new Properties();
            properties.putAll(layout.properties(id, withBroker));
            Path file = layout.folder().resolve("node-" + id + ".properties");
            List<String> command = MOLDAU != null ? moldauCommand(properties) : kafkaCommand();
            command.add(file.toString());
            try (Writer writer = Files.newBufferedWriter(file)) {
                properties.store(writer, null);
            }
            wasReady = false;
            process = new ProcessBuilder(command).directory(layout.folder().toFile()).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile())).start();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private List<String> moldauCommand(Properties properties) throws IOException {
        properties.put("moldau.admin.port", "-1");
        // The tests rely on Kafka's defaults.
        properties.putIfAbsent("errors.deadletterqueue.auto.create.topics.enable", "false");
        properties.putIfAbsent("group.share.max.record.lock.duration.ms", "60000");
        properties.putIfAbsent("group.share.record.lock.duration.ms", "30000");
        properties.putIfAbsent("moldau.share.dead.letters.enable", "false");
        properties.putIfAbsent("moldau.share.exact.max.records", "false");
        properties.putIfAbsent("moldau.share.initial.auto.offset.reset", "latest");
        properties.putIfAbsent("moldau.share.initial.isolation.level", "read_uncommitted");
        properties.putIfAbsent("moldau.share.redelivery.backoff.ms", "0");
        // A broker's own value would override that of a test's controller.
        if (layout.isController(id)) {
            properties.putIfAbsent("default.replication.factor", "1");
        }
        properties.putIfAbsent("offsets.topic.replication.factor", "3");
        properties.put("moldau.min.insync.replicas.auto", "false");
        properties.put("moldau.log.keep.old.records", "false");
        if (layout.jaasText() != null) {
            properties.put("moldau.jaas.file", writeJaasFile().toString());
        }
        return new ArrayList<>(List.of(MOLDAU, "start"));
    }

    /** Kafka gets the tests' class path, so that it finds their plug-ins. */
    private List<String> kafkaCommand() throws IOException {
        List<String> command = new ArrayList<>(List.of(System.getProperty("suite.kafka").split("\n")));
        if (layout.jaasText() != null) {
            command.add("-Djava.security.auth.login.config=" + writeJaasFile());
        }
        command.addAll(List.of("-cp", System.getProperty("java.class.path"), "kafka.Kafka"));
        return command;
    }

    private Path writeJaasFile() throws IOException {
        return Files.writeString(layout.folder().resolve("node-" + id + ".jaas"), layout.jaasText());
    }

    public void awaitReady() {
        Waiting.until("node " + id + " is ready", () -> {
            if (!process.isAlive()) {
                throw new IllegalStateException(describeExit());
            }
            return withBroker ? listsBrokers(List.of(id)) : askController(new ApiVersionsRequest.Builder()) != null;
        });
        wasReady = true;
    }

    public boolean listsBrokers(Collection<Integer> ids) throws IOException {
        MetadataResponse response = askBroker(new MetadataRequest.Builder(List.of(), false));
        return response.brokers().stream().map(Node::id).toList().containsAll(ids);
    }

    <T extends AbstractResponse> T askBroker(AbstractRequest.Builder<?> request) throws IOException {
        return ask(layout.brokerListener, request);
    }

    <T extends AbstractResponse> T askController(AbstractRequest.Builder<?> request) throws IOException {
        return ask(layout.controllerListener, request);
    }

    <T extends AbstractResponse> T ask(String listener, AbstractRequest.Builder<?> request) throws IOException {
        try (Connection connection = new Connection(layout.port(id, listener))) {
            if (layout.usesSasl(listener)) {
                connection.logIn();
            }
            return connection.exchange(request);
        }
    }

    /** Kafka's tests stop only the broker of a combined node, so such a node comes back as a controller. */
    synchronized void stopBroker() {
        if (runsBroker()) {
            stop();
            withBroker = false;
            if (layout.isController(id)) {
                launch();
                awaitReady();
            }
        }
    }

    synchronized void startBroker() {
        if (!runsBroker()) {
            stop();
            withBroker = true;
            launch();
            awaitReady();
        }
    }

    private void stop() {
        if (isRunning()) {
            process.destroy();
            awaitExit();
            // A JVM reports the signal.
            if (process.exitValue() != (MOLDAU != null ? 0 : 128 + 15)) {
                CRASHES.add(describeExit());
            }
        }
        process = null;
    }

    public synchronized void kill() {
        if (isRunning()) {
            process.destroyForcibly();
            awaitExit();
        }
        process = null;
    }

    /** Records a crash if the process has ended by itself. */
    private boolean isRunning() {
        if (process != null && !process.isAlive()) {
            // A node may refuse to start. Java reports a signal as a status above 128.
            if (wasReady || process.exitValue() > 128) {
                CRASHES.add(describeExit());
            }
            return false;
        }
        return process != null;
    }

    private void awaitExit() {
        try {
            if (!process.waitFor(Waiting.TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
                throw new IllegalStateException("Node " + id + " doesn't stop");
            }
        } catch (InterruptedException interrupt) {
            throw new IllegalStateException("Interrupted while node " + id + " stops", interrupt);
        }
    }

    private String describeExit() {
        try {
            List<String> lines = new String(Files.readAllBytes(log)).lines().toList();
            return "Node " + id + " ended with status " + process.exitValue() + ": "
                + String.join(" | ", lines.subList(Math.max(0, lines.size() - 2), lines.size()));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
