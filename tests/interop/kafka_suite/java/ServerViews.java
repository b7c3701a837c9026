package moldau.suite;

import static org.apache.kafka.test.TestUtils.DEFAULT_MAX_WAIT_MS;

import java.io.File;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.cluster.Partition;
import kafka.log.LogManager;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaApis;
import kafka.server.ReplicaManager;
import kafka.server.SharedServer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.DescribeQuorumResponseData.PartitionData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.requests.DescribeQuorumResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.test.MockFaultHandler;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.coordinator.group.Group;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** The parts of Kafka's server objects that its test utilities wait on, answered by requests and from the nodes' files. */
public final class ServerViews {
    private final String clusterId;
    private final Collection<NodeProcess> nodes;

    public ServerViews(String clusterId, Collection<NodeProcess> nodes) {
        this.clusterId = clusterId;
        this.nodes = nodes;
    }

    public BrokerServer broker(NodeProcess node) {
        return server(BrokerServer.class, node, node.layout.brokerListener)
            .action("startup", node::startBroker)
            .action("shutdown", node::stopBroker)
            .action("awaitShutdown", () -> Waiting.until("broker " + node.id + " stops", () -> !node.runsBroker()))
            .getter("isShutdown", () -> !node.runsBroker())
            // Kafka's broker stays in this state after its stop.
            .getter("brokerState", () -> node.runsBroker() ? BrokerState.RUNNING : BrokerState.SHUTTING_DOWN)
            .method("boundPort", arguments -> port(node, arguments))
            .getter("metadataCache", () -> metadataCache(node))
            .getter("logManager", () -> logManager(node))
            .getter("replicaManager", () -> replicaManager(node))
            .getter("groupCoordinator", () -> new View<>(GroupCoordinator.class)
                .getter("groupMetadataTopicConfigs", () -> offsetsTopicProperties(node)).build())
            .getter("dataPlaneRequestProcessor", () -> new View<>(KafkaApis.class)
                .getter("brokerId", () -> node.id)
                .getter("isConsumerGroupProtocolEnabled", () -> servesConsumerGroups(node)).build())
            .getter("sharedServer", () -> new View<>(SharedServer.class)
                .getter("loader", () -> new View<>(MetadataLoader.class)
                    .getter("lastAppliedOffset", () -> lastFetchedOffset(node)).build()).build())
            .build();
    }

    public ControllerServer controller(NodeProcess node) {
        return server(ControllerServer.class, node, node.layout.controllerListener)
            .getter("raftManager", () -> new View<>(KafkaRaftManager.class)
                .getter("raftLog", () -> new View<>(RaftLog.class)
                    .getter("endOffset", () -> new LogOffsetMetadata(quorum().highWatermark())).build()).build())
            .getter("controller", () -> new View<>(Controller.class)
                .getter("isActive", () -> quorum().leaderId() == node.id)
                .getter("findAllTopicIds", () -> CompletableFuture.completedFuture(
                    metadata(node, null).topicMetadata().stream().collect(Collectors.toMap(
                        MetadataResponse.TopicMetadata::topic, MetadataResponse.TopicMetadata::topicId)))).build())
            .build();
    }

    /** A node's faults show as its exit, which the worker reports. */
    public static MockFaultHandler faultHandler() {
        return new View<>(MockFaultHandler.class).action("setIgnore", () -> { }).build();
    }

    private <T> View<T> server(Class<T> type, NodeProcess node, String listener) {
        return new View<>(type)
            .getter("config", () -> node.config)
            .getter("clusterId", () -> clusterId)
            .getter("authorizerPlugin", () -> authorizer(node, listener))
            .getter("socketServer", () -> new View<>(SocketServer.class)
                .getter("config", () -> node.config)
                .method("boundPort", arguments -> port(node, arguments)).build());
    }

    private static int port(NodeProcess node, Object[] arguments) {
        return node.layout.port(node.id, ((ListenerName) arguments[0]).value());
    }

    private static Option<Plugin<Authorizer>> authorizer(NodeProcess node, String listener) {
        if (node.config.originals().getOrDefault("authorizer.class.name", "").equals("")) {
            return Option.empty();
        }
        Authorizer authorizer = new View<>(Authorizer.class).method("acls", arguments -> {
            DescribeAclsResponse response = node.ask(listener, new DescribeAclsRequest.Builder((AclBindingFilter) arguments[0]));
            response.error().error().maybeThrow();
            return DescribeAclsResponse.aclBindings(response.acls());
        }).build();
        return Option.apply(Plugin.wrapInstance(authorizer, null, "authorizer.class.name"));
    }

    private KRaftMetadataCache metadataCache(NodeProcess node) {
        return new View<>(KRaftMetadataCache.class)
            .method("numPartitions", arguments ->
                Optional.of(partitions(node, (String) arguments[0]).size()).filter(count -> count > 0))
            .method("contains", arguments -> arguments[0] instanceof TopicPartition partition
                ? leaderAndIsr(node, partition).isPresent() : !partitions(node, (String) arguments[0]).isEmpty())
            .method("getLeaderAndIsr", arguments ->
                leaderAndIsr(node, new TopicPartition((String) arguments[0], (Integer) arguments[1])))
            .method("hasAliveBroker", arguments -> metadata(node, List.of()).brokersById().containsKey(arguments[0]))
            .getter("getAliveBrokerNodes", () -> List.copyOf(metadata(node, List.of()).brokers()))
            .build();
    }

    /** Asks `node` if its broker runs, and otherwise another broker. Null stands for all topics. */
    private MetadataResponse metadata(NodeProcess node, List<String> topics) throws IOException {
        NodeProcess broker = node.runsBroker() ? node : nodes.stream().filter(NodeProcess::runsBroker).findFirst()
            .orElseThrow(() -> new IllegalStateException("No broker runs"));
        return broker.askBroker(topics == null ? MetadataRequest.Builder.allTopics() : new MetadataRequest.Builder(topics, false));
    }

    private List<MetadataResponse.PartitionMetadata> partitions(NodeProcess node, String topic) throws IOException {
        MetadataResponse.TopicMetadata metadata = metadata(node, List.of(topic)).topicMetadata().iterator().next();
        if (metadata.error() == Errors.TOPIC_AUTHORIZATION_FAILED) {
            throw new UnsupportedOperationException("inside the JVM: metadata that the ACLs hide");
        }
        return metadata.partitionMetadata();
    }

    private Optional<LeaderAndIsr> leaderAndIsr(NodeProcess node, TopicPartition wanted) throws IOException {
        return partitions(node, wanted.topic()).stream().filter(partition -> partition.topicPartition.equals(wanted)).findFirst()
            .map(partition -> new LeaderAndIsr(partition.leaderId.orElse(LeaderAndIsr.NO_LEADER), partition.inSyncReplicaIds));
    }

    private static boolean hasFolder(NodeProcess node, Object partition) {
        return node.config.logDirs().stream().anyMatch(directory -> new File(directory, partition.toString()).exists());
    }

    /**
     * Kafka opens a log after its metadata lists the partition; moldau creates the folder first. While the two disagree, the node is
     * applying a change, so wait for its end, with the timeout of Kafka's own waits. A folder that isn't deleted fails the test.
     */
    private boolean hasLog(NodeProcess node, TopicPartition partition) {
        AtomicBoolean exists = new AtomicBoolean();
        String description = "the folder of " + partition + " on broker " + node.id + " agrees with the metadata";
        Waiting.until(description, DEFAULT_MAX_WAIT_MS, () -> {
            exists.set(hasFolder(node, partition));
            return !exists.get() || !node.runsBroker() || leaderAndIsr(node, partition).isPresent();
        });
        return exists.get();
    }

    private LogManager logManager(NodeProcess node) {
        return new View<>(LogManager.class)
            .method("getLog", arguments ->
                Option.apply(hasLog(node, (TopicPartition) arguments[0]) ? new View<>(UnifiedLog.class).build() : null))
            .getter("liveLogDirs", () -> CollectionConverters.asScala(node.config.logDirs().stream().map(File::new).toList()).toSeq())
            .build();
    }

    private ReplicaManager replicaManager(NodeProcess node) {
        return new View<>(ReplicaManager.class)
            .getter("metadataCache", () -> metadataCache(node))
            .getter("logManager", () -> logManager(node))
            .method("onlinePartition", arguments ->
                Option.apply(hasFolder(node, arguments[0]) ? partition(node, (TopicPartition) arguments[0]) : null))
            .build();
    }

    private Partition partition(NodeProcess node, TopicPartition partition) {
        Callable<Boolean> leads = () -> leaderAndIsr(node, partition).filter(state -> state.leader() == node.id).isPresent();
        return new View<>(Partition.class)
            .getter("leaderIdIfLocal", () -> Option.apply(leads.call() ? node.id : null))
            .getter("leaderLogIfLocal", () -> Option.apply(leads.call() ? new View<>(UnifiedLog.class).build() : null))
            .build();
    }

    private static Properties offsetsTopicProperties(NodeProcess node) {
        Properties properties = new Properties();
        properties.putAll(Map.of("cleanup.policy", "compact", "compression.type", "producer",
            "segment.bytes", node.config.getInt("offsets.topic.segment.bytes").toString()));
        return properties;
    }

    private static boolean servesConsumerGroups(NodeProcess node) throws IOException {
        ApiVersionsResponse response = node.askBroker(new ApiVersionsRequest.Builder());
        var level = response.data().finalizedFeatures().find("group.version");
        return level != null && level.maxVersionLevel() > 0
            && node.config.groupCoordinatorRebalanceProtocols().contains(Group.GroupType.CONSUMER);
    }

    /** No request tells which metadata a broker has applied. The quorum's leader knows how far it has fetched. */
    private long lastFetchedOffset(NodeProcess node) {
        if (!node.runsBroker()) {
            // The tests don't wait for a stopped broker.
            return Long.MAX_VALUE;
        }
        PartitionData quorum = quorum();
        return Stream.concat(quorum.currentVoters().stream(), quorum.observers().stream())
            .filter(replica -> replica.replicaId() == node.id).mapToLong(replica -> replica.logEndOffset() - 1).max().orElse(-1);
    }

    private PartitionData quorum() {
        AtomicReference<PartitionData> found = new AtomicReference<>();
        Waiting.until("the quorum has a leader", () -> {
            for (NodeProcess node : nodes.stream().filter(NodeProcess::runsController).toList()) {
                DescribeQuorumResponse response = node.askController(
                    new DescribeQuorumRequest.Builder(DescribeQuorumRequest.singletonRequest(Topic.CLUSTER_METADATA_TOPIC_PARTITION)));
                if (response.data().errorCode() == Errors.CLUSTER_AUTHORIZATION_FAILED.code()) {
                    throw new UnsupportedOperationException("inside the JVM: a quorum that the ACLs hide");
                }
                response.data().topics().stream().flatMap(topic -> topic.partitions().stream())
                    .filter(partition -> partition.errorCode() == Errors.NONE.code()).forEach(found::set);
            }
            return found.get() != null;
        });
        return found.get();
    }
}
