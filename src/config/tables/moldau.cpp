#include "config/tables/tables.hpp"

namespace moldau::config {
namespace {

using namespace table;

// Properties that only moldau has.
constexpr definition moldau_table[] = {
    {"log.flush.ack", boolean, "true", any, high, read_only, built,
     "Whether acks=all answers only once the write is synced to disk on the in-sync replicas; false answers as Kafka "
     "does."},
    {"moldau.admin.host", string, "127.0.0.1", any, medium, read_only, built,
     "The address that serves /metrics and /healthz; empty is every address of the machine."},
    {"moldau.admin.port", int32, "9464", between(-1, 65535), medium, read_only, built,
     "The port that serves /metrics and /healthz; 0 takes a free one, -1 serves neither."},
    {"moldau.admin.ssl.client.auth", string, "none", one_of("none,requested,required"), low, read_only, built,
     "Whether the admin port asks for client certificates."},
    {"moldau.admin.ssl.key.password", password, none, any, low, read_only, built,
     "The password of the admin port's private key, if it isn't the key store's."},
    {"moldau.admin.ssl.keystore.location", string, none, any, low, read_only, built,
     "A PEM, PKCS12 or JKS file with a key and its certificate; with it, the admin port speaks https."},
    {"moldau.admin.ssl.keystore.password", password, none, any, low, read_only, built,
     "The password of the admin port's key store."},
    {"moldau.admin.ssl.truststore.location", string, none, any, low, read_only, built,
     "The certificates by which the admin port checks client certificates."},
    {"moldau.admin.ssl.truststore.password", password, none, any, low, read_only, built,
     "The password of the admin port's trust store."},
    {"moldau.admin.users.file", string, none, any, low, read_only, built,
     "A file of name=password lines; with it, the admin port needs basic authentication, but for /healthz and "
     "/readyz."},
    {"moldau.balance.dead.broker.ms", int64, "1800000", at_least(0), medium, cluster_wide, built,
     "Milliseconds for which a broker must be down before moldau.balance.enable replaces its replicas."},
    {"moldau.balance.enable", boolean, "false", any, medium, cluster_wide, built,
     "Whether the controller moves replicas to new brokers, and replaces those of brokers that stay down."},
    {"moldau.balance.interval.ms", int64, "30000", at_least(1), low, cluster_wide, built,
     "Milliseconds between two checks for new and dead brokers."},
    {"moldau.balance.keep.free.percent", int32, "10", between(0, 99), low, cluster_wide, built,
     "Percent of each disk that the controller's own moves leave free."},
    {"moldau.balance.throttle.bytes.per.second", int64, "104857600", at_least(0), medium, cluster_wide, built,
     "Bytes per second that each broker sends and fetches for the controller's own moves; 0 is no limit."},
    {"moldau.authentication.timeout.ms", int32, "30000", at_least(1), low, read_only, built,
     "Milliseconds that a new connection may take for its TLS handshake and its SASL login together."},
    {"moldau.cores", int32, "0", between(0, 1024), medium, read_only, built,
     "Cores that serve connections and partitions; 0 takes all that the process may use."},
    {"moldau.initial.password", password, none, any, medium, read_only, built, "The password of moldau.initial.user."},
    {"moldau.initial.user", string, none, any, medium, read_only, built,
     "A SCRAM user that is created with a new cluster; set it on every controller."},
    {"moldau.jaas.file", string, none, any, medium, read_only, built,
     "A JAAS file with the section KafkaServer; by default the one that KAFKA_OPTS names in "
     "-Djava.security.auth.login.config."},
    {"moldau.log.checkpoint.bytes", int64, "67108864", at_least(1), low, read_only, built,
     "Bytes of new records after which recovery points are saved, at most once a second; after a crash, about this "
     "much is checked."},
    {"moldau.log.dir.hang.timeout.ms", int64, "30000", at_least(1000), low, read_only, built,
     "Milliseconds after which a log directory fails if one call to its disk hasn't returned."},
    {"moldau.log.format", string, "text", one_of("text,json"), low, read_only, built,
     "How the broker writes its own log to stderr: lines for people, or one JSON object a line."},
    {"moldau.log.journal.bytes", int64, "67108864", at_least(65536), low, read_only, built,
     "Bytes to which the journal of a log directory may grow for each core."},
    {"moldau.log.journal.enable", boolean, "true", any, low, read_only, built,
     "Whether small writes of all partitions are made durable together, in a journal; otherwise, and with "
     "log.flush.ack=false, each partition syncs its own segment."},
    {"moldau.log.level", string, "warn", one_of("trace,debug,info,warn,error,off"), medium, read_only, built,
     "The lowest level that the broker's own log shows, unless its logger root is set to another one."},
    {"moldau.log.preallocate.step.bytes", int64, "0", at_least(0), low, read_only, built,
     "Bytes of disk space that are reserved ahead of a growing segment, which makes syncs faster; 0 reserves none."},
    {"moldau.log.reserve.bytes", int64, "-1", at_least(-1), medium, cluster_wide, built,
     "Free bytes of a log directory's disk below which producers are refused; -1 takes 2.5 % of the disk, between 32 "
     "and 512 MiB but at most an eighth, and 0 keeps no reserve."},
    {"moldau.memory.bytes", int64, "0", at_least(0), medium, read_only, built,
     "Bytes of memory from which the node's caches and buffers are sized; 0 takes half of the container's or "
     "service's limit, and without one 256 MiB, or 16 MiB for each core if that is more."},
    {"moldau.oauth.allowed.urls", list, "*", any, medium, read_only, built,
     "The only URLs that listeners may use for OAuth keys and tokens, also when changed at run time; * allows all."},
    {"moldau.rest.anonymous", string, "auto", one_of("auto,true,false"), medium, read_only, built,
     "Whether HTTP producers may omit their login, and act as User:ANONYMOUS; auto allows it if the node's Kafka "
     "listeners are as open."},
    {"moldau.rest.listener", string, none, any, medium, read_only, built,
     "http://HOST:PORT or https://HOST:PORT; with it, this node takes records over HTTP there."},
    {"moldau.rest.max.request.bytes", int32, "4194304", between(1024, 134217728), low, read_only, built,
     "Bytes that the body of an HTTP producer's request may have."},
    {"moldau.rest.ssl.client.auth", string, "none", one_of("none,requested,required"), low, read_only, built,
     "Whether the listener for HTTP producers asks for client certificates."},
    {"moldau.rest.ssl.key.password", password, none, any, low, read_only, built,
     "The password of the private key of the listener for HTTP producers, if it isn't the key store's."},
    {"moldau.rest.ssl.keystore.location", string, none, any, low, read_only, built,
     "A PEM, PKCS12 or JKS file with the key and certificate of an https listener for HTTP producers."},
    {"moldau.rest.ssl.keystore.password", password, none, any, low, read_only, built,
     "The password of the key store of the listener for HTTP producers."},
    {"moldau.rest.ssl.truststore.location", string, none, any, low, read_only, built,
     "The certificates by which the listener for HTTP producers checks client certificates."},
    {"moldau.rest.ssl.truststore.password", password, none, any, low, read_only, built,
     "The password of the trust store of the listener for HTTP producers."},
    {"moldau.rest.timeout.ms", int32, "30000", at_least(1000), low, read_only, built,
     "Milliseconds for which an HTTP producer's request waits for the acknowledgement of its records."},
    {"moldau.rest.users.file", string, none, any, low, read_only, built,
     "A file of name=password lines: users who may produce over HTTP, beside the cluster's."},
    {"moldau.schema.registry.acls.enable", boolean, "false", any, medium, read_only, built,
     "Whether the schema registry needs the login of one of the cluster's users, and gives each subject the ACLs of "
     "its topic."},
    {"moldau.schema.registry.listener", string, none, any, medium, read_only, built,
     "http://HOST:PORT or https://HOST:PORT; with it, this node serves a schema registry there."},
    {"moldau.schema.registry.replication.factor", int32, "0", between(0, 32767), low, read_only, built,
     "Replicas of the schema registry's topic when it is created; 0 takes offsets.topic.replication.factor."},
    {"moldau.schema.registry.ssl.client.auth", string, "none", one_of("none,requested,required"), low, read_only, built,
     "Whether the schema registry asks for client certificates."},
    {"moldau.schema.registry.ssl.key.password", password, none, any, low, read_only, built,
     "The password of the schema registry's private key, if it isn't the key store's."},
    {"moldau.schema.registry.ssl.keystore.location", string, none, any, low, read_only, built,
     "A PEM, PKCS12 or JKS file with the key and certificate of the schema registry's https listener."},
    {"moldau.schema.registry.ssl.keystore.password", password, none, any, low, read_only, built,
     "The password of the schema registry's key store."},
    {"moldau.schema.registry.ssl.truststore.location", string, none, any, low, read_only, built,
     "The certificates by which the schema registry checks client certificates."},
    {"moldau.schema.registry.ssl.truststore.password", password, none, any, low, read_only, built,
     "The password of the schema registry's trust store."},
    {"moldau.schema.registry.topic", string, "_schemas", any, low, read_only, built,
     "The topic in which the schema registry keeps its schemas."},
    {"moldau.schema.registry.users.file", string, none, any, low, read_only, built,
     "A file of name=password lines; with it, the schema registry needs basic authentication."},
    {"moldau.security.reload.interval.ms", int32, "10000", at_least(0), low, read_only, built,
     "Milliseconds between checks whether key stores, trust stores or the JAAS file have changed; with 0, they are "
     "read "
     "again only when a broker property is set."},
    {"moldau.tiering.cache.bytes", int64, "134217728", at_least(1048576), low, read_only, built,
     "Memory for records and manifests from the object store; unless it is set, at most a quarter of "
     "moldau.memory.bytes."},
    {"moldau.tiering.url", string, none, any, medium, read_only, built,
     "The object store of tiered storage, the same for all nodes: s3://bucket/prefix, or the path of a shared folder."},
    {"moldau.topic.rules.exempt.pattern", string, none, any, low, cluster_wide, built,
     "A Java regular expression; the rules on topics don't apply to those whose whole name matches."},
    {"moldau.topic.rules.name.pattern", string, none, any, medium, cluster_wide, built,
     "A Java regular expression that the whole name of a new topic must match."},
    {"moldau.topic.rules.partitions.max", int32, "2147483647", at_least(1), medium, cluster_wide, built,
     "The most partitions that a topic may be created with, or grow to."},
    {"moldau.topic.rules.partitions.min", int32, "1", at_least(1), medium, cluster_wide, built,
     "The fewest partitions that a topic may be created with."},
    {"moldau.topic.rules.replication.factor.max", int32, "32767", between(1, 32767), medium, cluster_wide, built,
     "The highest replication factor that a new topic or a reassignment may have."},
    {"moldau.topic.rules.replication.factor.min", int32, "1", between(1, 32767), medium, cluster_wide, built,
     "The lowest replication factor that a new topic or a reassignment may have."},
    {"moldau.topic.rules.settings", list, "", any, medium, cluster_wide, built,
     "Bounds on topics' settings, such as retention.ms<=604800000,min.insync.replicas>=2,cleanup.policy=delete."},
};

}  // namespace

std::span<const definition> moldau_rows() {
  return moldau_table;
}

}  // namespace moldau::config
