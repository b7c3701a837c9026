package org.apache.kafka.common.test;

import java.io.File;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import moldau.suite.ClusterLayout;
import moldau.suite.NodeProcess;
import moldau.suite.ServerViews;
import moldau.suite.Waiting;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.utils.Utils;

/**
 * Replaces Kafka's class of this name, which runs a cluster inside the tests' JVM. This one starts a process for each node.
 * It must come first on the class path, and keep the signatures that Kafka's tests were compiled against.
 */
public class KafkaClusterTestKit implements AutoCloseable {
    public static class Builder {
        private final TestKitNodes nodes;
        private final Map<String, Object> properties = new HashMap<>();
        private boolean standalone;

        public Builder(TestKitNodes nodes) {
            this.nodes = nodes;
        }

        public Builder setConfigProp(String name, Object value) {
            properties.put(name, value);
            return this;
        }

        public Builder setStandalone(boolean standalone) {
            this.standalone = standalone;
            return this;
        }

        public KafkaClusterTestKit build() throws Exception {
            return new KafkaClusterTestKit(nodes, new ClusterLayout(nodes, properties, standalone));
        }
    }

    private final TestKitNodes nodes;
    private final ClusterLayout layout;
    private final Map<Integer, NodeProcess> processes = new TreeMap<>();
    private final Map<Integer, BrokerServer> brokers = new TreeMap<>();
    private final Map<Integer, ControllerServer> controllers = new TreeMap<>();

    private KafkaClusterTestKit(TestKitNodes nodes, ClusterLayout layout) {
        this.nodes = nodes;
        this.layout = layout;
        layout.nodeIds().forEach(id -> processes.put(id, new NodeProcess(id, layout)));
        ServerViews views = new ServerViews(nodes.clusterId(), processes.values());
        nodes.brokerNodes().keySet().forEach(id -> brokers.put(id, views.broker(processes.get(id))));
        nodes.controllerNodes().keySet().forEach(id -> controllers.put(id, views.controller(processes.get(id))));
    }

    public void format() throws Exception {
        for (int id : layout.nodeIds()) {
            layout.format(id);
        }
    }

    public void startup() {
        processes.values().forEach(NodeProcess::launch);
        processes.values().forEach(NodeProcess::awaitReady);
        waitForReadyBrokers();
    }

    public void waitForReadyBrokers() {
        for (int id : brokers.keySet()) {
            Waiting.until("broker " + id + " lists all brokers", () -> processes.get(id).listsBrokers(brokers.keySet()));
        }
    }

    public String bootstrapServers() {
        return addresses(brokers.keySet(), nodes.brokerListenerName());
    }

    public String bootstrapControllers() {
        return addresses(controllers.keySet(), nodes.controllerListenerName());
    }

    private String addresses(Collection<Integer> ids, ListenerName listener) {
        return ids.stream().map(id -> "localhost:" + layout.port(id, listener.value())).collect(Collectors.joining(","));
    }

    public Map<Integer, BrokerServer> brokers() {
        return brokers;
    }

    public Map<Integer, ControllerServer> controllers() {
        return controllers;
    }

    public TestKitNodes nodes() {
        return nodes;
    }

    public MockFaultHandler fatalFaultHandler() {
        return ServerViews.faultHandler();
    }

    public MockFaultHandler nonFatalFaultHandler() {
        return fatalFaultHandler();
    }

    @Override
    public void close() throws Exception {
        processes.values().forEach(NodeProcess::kill);
        Utils.delete(new File(nodes.baseDirectory()));
    }
}
