package moldau.suite;

import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.JaasUtils;
import org.apache.kafka.common.test.TestKitNode;
import org.apache.kafka.common.test.TestKitNodes;
import org.apache.kafka.metadata.storage.Formatter;
import org.apache.kafka.raft.DynamicVoters;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.MetadataVersion;

/** The ports, properties and directories of the nodes that a test asks for. */
public final class ClusterLayout {
    /** The runner has reserved these for this JVM. Clusters take them in turn. */
    private static final String[] PORTS = System.getProperty("suite.ports").split(",");
    private static int portsTaken;

    private final TestKitNodes nodes;
    private final Map<String, Object> commonProperties;
    private final boolean standalone;
    private final Map<String, Integer> ports = new HashMap<>();
    final String brokerListener;
    final String controllerListener;

    public ClusterLayout(TestKitNodes nodes, Map<String, Object> commonProperties, boolean standalone) {
        this.nodes = nodes;
        this.commonProperties = commonProperties;
        this.standalone = standalone;
        brokerListener = nodes.brokerListenerName().value();
        controllerListener = nodes.controllerListenerName().value();
    }

    public Set<Integer> nodeIds() {
        Set<Integer> ids = new TreeSet<>(nodes.controllerNodes().keySet());
        ids.addAll(nodes.brokerNodes().keySet());
        return ids;
    }

    boolean isBroker(int id) {
        return nodes.brokerNodes().containsKey(id);
    }

    boolean isController(int id) {
        return nodes.controllerNodes().containsKey(id);
    }

    Path folder() {
        return Path.of(nodes.baseDirectory());
    }

    public synchronized int port(int id, String listener) {
        return ports.computeIfAbsent(id + " " + listener.toUpperCase(Locale.ROOT), key -> nextPort());
    }

    private static synchronized int nextPort() {
        return Integer.parseInt(PORTS[portsTaken++ % PORTS.length]);
    }

    boolean usesSasl(String listener) {
        SecurityProtocol protocol =
            listener.equals(controllerListener) ? nodes.controllerListenerProtocol() : nodes.brokerListenerProtocol();
        return protocol == SecurityProtocol.SASL_PLAINTEXT;
    }

    /** A combined node has a description for each role, with different directory ids. The controller's counts. */
    private TestKitNode node(int id) {
        return (isController(id) ? nodes.controllerNodes() : nodes.brokerNodes()).get(id);
    }

    /** Without `withBroker`, a combined node gets only its controller's role and listener. */
    Map<String, String> properties(int id, boolean withBroker) {
        Map<String, String> properties = new TreeMap<>();
        properties.put("listener.security.protocol.map", brokerListener + ":" + nodes.brokerListenerProtocol() + ","
            + controllerListener + ":" + nodes.controllerListenerProtocol());
        properties.put("inter.broker.listener.name", brokerListener);
        properties.put("controller.listener.names", controllerListener);
        properties.put("log.cleaner.dedupe.buffer.size", "2097152");
        List<String> listeners = new ArrayList<>();
        if (isBroker(id)) {
            listeners.add(brokerListener);
        }
        if (isController(id)) {
            listeners.add(controllerListener);
        }
        properties.put("listeners", listeners.stream().map(name -> name + "://localhost:0").collect(Collectors.joining(",")));
        if (listeners.stream().anyMatch(this::usesSasl)) {
            addSaslProperties(properties);
        }
        commonProperties.forEach((name, value) -> properties.put(name, toText(value)));

        properties.put("node.id", String.valueOf(id));
        properties.put("process.roles", !withBroker ? "controller" : isController(id) ? "broker,controller" : "broker");
        properties.put("metadata.log.dir", node(id).metadataDirectory());
        properties.put("log.dirs", String.join(",", new TreeSet<>(node(id).logDataDirectories())));
        properties.put(standalone ? "controller.quorum.bootstrap.servers" : "controller.quorum.voters",
            nodes.controllerNodes().keySet().stream()
                .map(voter -> (standalone ? "" : voter + "@") + "localhost:" + port(voter, controllerListener))
                .collect(Collectors.joining(",")));
        properties.putAll(node(id).propertyOverrides());

        for (String name : List.of("listeners", "advertised.listeners")) {
            properties.computeIfPresent(name, (key, value) -> assignPorts(id, value, withBroker));
        }
        return properties;
    }

    private static String toText(Object value) {
        if (value instanceof Collection<?> list) {
            return list.stream().map(ClusterLayout::toText).collect(Collectors.joining(","));
        }
        return value instanceof Class<?> type ? type.getName() : value.toString();
    }

    /** Gives each listener a reserved loopback port. Returns null if no listener is left. */
    private String assignPorts(int id, String listeners, boolean withBroker) {
        String assigned = Arrays.stream(listeners.split(","))
            .map(listener -> listener.substring(0, listener.indexOf("://")).trim())
            .filter(name -> withBroker || name.equals(controllerListener))
            .map(name -> name + "://localhost:" + port(id, name))
            .collect(Collectors.joining(","));
        return assigned.isEmpty() ? null : assigned;
    }

    private static void addSaslProperties(Map<String, String> properties) {
        properties.put("sasl.enabled.mechanisms", "PLAIN");
        properties.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
        properties.put("sasl.mechanism.controller.protocol", "PLAIN");
        properties.put("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
        properties.put("super.users", "User:" + JaasUtils.KAFKA_PLAIN_ADMIN);
    }

    /** The JAAS file with the users that the tests expect, or null if no listener needs one. */
    String jaasText() {
        if (!usesSasl(brokerListener) && !usesSasl(controllerListener)) {
            return null;
        }
        return """
            KafkaServer {
              org.apache.kafka.common.security.plain.PlainLoginModule required
                username="%1$s" password="%2$s" user_%1$s="%2$s" user_%3$s="%4$s";
            };
            """.formatted(JaasUtils.KAFKA_PLAIN_ADMIN, JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD,
                          JaasUtils.KAFKA_PLAIN_USER1, JaasUtils.KAFKA_PLAIN_USER1_PASSWORD);
    }

    /** Formats with Kafka's formatter. The tests default to unreleased feature levels, which become the released ones. */
    public void format(int id) throws Exception {
        MetadataVersion version = nodes.bootstrapMetadata().metadataVersion();
        Formatter formatter = new Formatter()
            .setPrintStream(new PrintStream(OutputStream.nullOutputStream()))
            .setNodeId(id)
            .setClusterId(nodes.clusterId())
            .setDirectories(node(id).logDataDirectories())
            .setMetadataLogDirectory(node(id).metadataDirectory())
            .setControllerListenerName(controllerListener)
            .setReleaseVersion(version.isProduction() ? version : MetadataVersion.LATEST_PRODUCTION)
            .setHasDynamicQuorum(standalone);
        for (Feature feature : Feature.PRODUCTION_FEATURES) {
            // The kind of quorum decides this one.
            if (feature != Feature.KRAFT_VERSION) {
                short level = nodes.bootstrapMetadata().featureLevel(feature.featureName());
                formatter.setFeatureLevel(feature.featureName(), (short) Math.min(level, feature.latestProduction()));
            }
        }
        if (standalone && id == nodes.controllerNodes().firstKey()) {
            formatter.setInitialControllers(DynamicVoters.parse(
                id + "@localhost:" + port(id, controllerListener) + ":" + node(id).metadataDirectoryId()));
        }
        formatter.run();
    }
}
