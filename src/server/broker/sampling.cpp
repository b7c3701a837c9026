#include "server/broker/sampling.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/config/topic_config.hpp"
#include "core/values/percent_encoding.hpp"
#include "moldau/connect/utf8.hpp"
#include "server/broker/connection.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/directories/directory_health.hpp"
#include "server/broker/fetch_session.hpp"
#include "server/broker/node_listeners.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/replica/partition.hpp"
#include "server/storage/log.hpp"

namespace moldau::broker {
namespace {

/// The unit of processor times in /proc, on x86-64 and arm64.
constexpr double ticks_per_second = 100;

core_sample sample_core(shard& of) {
  core_sample out;
  for (const auto& [id, partition] : of.partitions()) {
    const storage::log& log = partition->log();
    out.partitions.push_back({.topic = partition->topic(),
                              .id = id.partition.value(),
                              .size_bytes = log.size_bytes(),
                              .segments = log.segment_count(),
                              .log_start = partition->log_start().value(),
                              .log_end = log.log_end().value(),
                              .high_watermark = log.high_watermark().value()});
    core_sample::partition& to = out.partitions.back();
    to.own_lag = partition->lag();
    const bool is_new = partition->state().is_being_copied(of.owner().id());
    to.needs_repair = log.is_damaged() || (log.integrity() == storage::log_integrity::incomplete && !is_new);
    to.is_keeping_tombstones = partition->is_keeping_tombstones();
    if (!partition->leads()) continue;
    to.replicas = partition->state().replicas.size();
    to.in_sync = partition->state().in_sync.size();
    to.min_in_sync = partition->followers().in_sync_needed(log.options().min_in_sync_replicas);
    to.adding = partition->state().adding.size();
    to.follower_lags = partition->followers().lags(log.log_end());
  }
  of.for_each_connection([&](const connection& one) { ++out.connections[one.peer().listener]; });
  out.fetch_sessions = of.sessions().size();
  out.fetch_session_partitions = of.sessions().partitions();
  out.fetch_session_evictions = of.sessions().evictions();
  out.request_memory_left = of.budget().left_bytes();
  out.request_memory_limit = of.budget().limit_bytes();
  return out;
}

void count_image(node_sample& into) {
  node_sample::metadata_counts& to = *into.of_metadata;
  const metadata::image& image = *into.image;
  const auto in_sync_wanted = [&](const metadata::topic& topic) {
    return static_cast<std::size_t>(
        config::effective_topic_config(*into.config, image.config_of(metadata::config_resource_type::topic, topic.name))
            .min_insync_replicas);
  };
  image.topics.for_each([&](const topic_id&, const std::shared_ptr<const metadata::topic>& topic) {
    ++to.topics;
    to.partitions += topic->partitions.size();
    std::optional<std::size_t> least_in_sync;
    for (const auto& partition : topic->partitions) {
      if (partition->leader == no_broker) ++to.offline_partitions;
      if (!partition->replicas.empty() && partition->leader != partition->replicas.front()) ++to.not_preferred;
      if (partition->leader != into.self) continue;
      ++into.leaders;
      // As in Kafka, replicas that a reassignment is adding aren't missed.
      const std::size_t replicas = partition->replicas.size() - partition->adding_replicas.size();
      if (partition->isr.size() < replicas) ++into.under_replicated;
      if (!least_in_sync) least_in_sync = in_sync_wanted(*topic);
      // A write never needs more replicas than the partition has.
      const std::size_t needed = std::min(*least_in_sync, replicas);
      if (partition->isr.size() < needed) ++into.under_min_isr;
      if (partition->isr.size() == needed) ++into.at_min_isr;
    }
  });
  for (const auto& [id, broker] : *image.brokers) ++(broker->fenced ? to.fenced_brokers : to.active_brokers);
}

/// A registry that lasts for one text, and the gauges in it.
class page {
 public:
  void gauge(std::string_view name, std::string_view help, double value, base::labels with = {}) {
    gauges_.push_back(registry_.make_gauge(name, help, std::move(with)));
    gauges_.back()->set(value);
  }
  template <typename Value>
  void gauge(std::string_view name, std::string_view help, Value value, base::labels with = {}) {
    gauge(name, help, static_cast<double>(value), std::move(with));
  }
  void counter(std::string_view name, std::string_view help, std::uint64_t value) {
    counters_.push_back(registry_.make_counter(name, help));
    counters_.back()->add(value);
  }
  [[nodiscard]] std::string text() const { return registry_.text(); }

 private:
  base::metrics registry_;
  std::vector<std::unique_ptr<base::gauge>> gauges_;
  std::vector<std::unique_ptr<base::counter>> counters_;
};

void print_replication(const core_sample::partition& one, const base::labels& of, page& to) {
  const bool leads = one.replicas > 0;
  to.gauge("kafka_cluster_partition_replicascount", "Replicas of a partition led here", one.replicas, of);
  to.gauge("kafka_cluster_partition_insyncreplicascount", "In-sync replicas of a partition led here", one.in_sync, of);
  to.gauge("kafka_cluster_partition_underreplicated", "1 if a partition led here has replicas out of sync",
           one.in_sync + one.adding < one.replicas, of);
  to.gauge("kafka_cluster_partition_atminisr", "1 if a partition led here has exactly min.insync.replicas in sync",
           leads && one.in_sync == one.min_in_sync, of);
  to.gauge("kafka_cluster_partition_underminisr",
           "1 if a partition led here has fewer than min.insync.replicas in sync", one.in_sync < one.min_in_sync, of);
  for (const auto& [follower, lag] : one.follower_lags) {
    base::labels with = of;
    with.emplace_back("follower", std::to_string(follower.value()));
    to.gauge("moldau_partition_follower_lag", "Offsets that a follower is behind its leader", lag, std::move(with));
  }
}

void print_partitions(const core_sample& core, page& to) {
  for (const auto& one : core.partitions) {
    const base::labels of{{"topic", one.topic}, {"partition", std::to_string(one.id)}};
    to.gauge("kafka_log_log_size", "Bytes of a partition's segments", one.size_bytes, of);
    to.gauge("kafka_log_log_numlogsegments", "Segments of a partition", one.segments, of);
    to.gauge("kafka_log_log_logstartoffset", "A partition's first offset", one.log_start, of);
    to.gauge("kafka_log_log_logendoffset", "The offset that a partition's next record gets", one.log_end, of);
    to.gauge("moldau_partition_high_watermark", "The offset up to which a partition is replicated", one.high_watermark,
             of);
    print_replication(one, of, to);
  }
}

/// In place of `print_partitions`: the sums and maxima that dashboards take of its series.
void print_topic_totals(const node_sample& sample, page& to) {
  struct totals {
    std::uint64_t size_bytes = 0;
    std::uint64_t segments = 0;
    std::map<broker_id, std::int64_t> follower_lags;
  };
  std::map<std::string_view, totals> topics;
  for (const core_sample& core : sample.cores) {
    for (const auto& one : core.partitions) {
      totals& topic = topics[one.topic];
      topic.size_bytes += one.size_bytes;
      topic.segments += one.segments;
      for (const auto& [follower, lag] : one.follower_lags) {
        topic.follower_lags[follower] = std::max(topic.follower_lags[follower], lag);
      }
    }
  }
  for (const auto& [name, topic] : topics) {
    const base::labels of{{"topic", std::string(name)}};
    to.gauge("kafka_log_log_size", "Bytes of a topic's segments on this broker", topic.size_bytes, of);
    to.gauge("kafka_log_log_numlogsegments", "Segments of a topic on this broker", topic.segments, of);
    for (const auto& [follower, lag] : topic.follower_lags) {
      to.gauge("moldau_partition_follower_lag", "The most offsets that a follower is behind in a topic's partitions",
               lag, {of.front(), {"follower", std::to_string(follower.value())}});
    }
  }
}

void print_core(const core_sample& core, page& to) {
  for (const auto& [listener, count] : core.connections) {
    to.gauge("kafka_server_socket_server_metrics_connection_count", "Connections open", count,
             {{"listener", listener}});
  }
  to.gauge("kafka_server_replicamanager_partitioncount", "Replicas on this broker", core.partitions.size());
  to.gauge("kafka_server_fetchsessioncache_numincrementalfetchsessions", "Fetch sessions kept", core.fetch_sessions);
  to.gauge("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached", "Partitions in fetch sessions",
           core.fetch_session_partitions);
  to.counter("kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
             "Fetch sessions that were evicted for others", core.fetch_session_evictions);
  to.gauge("kafka_network_socketserver_memorypoolavailable", "Bytes left of queued.max.request.bytes",
           core.request_memory_left);
  to.gauge("kafka_network_socketserver_memorypoolused", "Bytes of requests in memory",
           core.request_memory_limit - core.request_memory_left);
}

void print_image(const node_sample::metadata_counts& from, metrics_layout layout, page& to) {
  to.gauge("kafka_controller_kafkacontroller_globaltopiccount", "Topics of the cluster", from.topics);
  to.gauge("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions of the cluster", from.partitions);
  // Dashboards sum this over all nodes.
  to.gauge("kafka_controller_kafkacontroller_offlinepartitionscount", "Partitions without a leader",
           from.active_controller || layout == metrics_layout::standard ? from.offline_partitions : 0);
  to.gauge("kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
           "Partitions that their first replica doesn't lead", from.active_controller ? from.not_preferred : 0);
  to.gauge("kafka_controller_kafkacontroller_activebrokercount", "Brokers that serve", from.active_brokers);
  to.gauge("kafka_controller_kafkacontroller_fencedbrokercount", "Brokers that are registered and don't serve",
           from.fenced_brokers);
  to.gauge("kafka_server_broker_metadata_metrics_last_applied_record_offset",
           "The last metadata record that this broker acts on", from.applied);
}

void print_quorum(const node_sample::metadata_counts& from, page& to) {
  to.gauge("kafka_controller_kafkacontroller_activecontrollercount", "1 on the node whose controller is active",
           from.active_controller ? 1 : 0);
  to.gauge("kafka_server_raft_metrics_current_leader", "The metadata quorum's leader; -1 is none", from.leader);
  to.gauge("kafka_server_raft_metrics_current_epoch", "The metadata quorum's epoch", from.epoch);
  to.gauge("kafka_server_raft_metrics_high_watermark", "Offset up to which metadata is committed", from.high_watermark);
  to.gauge("kafka_server_raft_metrics_log_end_offset", "The end of the metadata log", from.log_end);
}

/// Strimzi's exporter rules spell the names of Kafka's Raft metrics without separators.
void print_raft(const node_sample::metadata_counts& from, page& to) {
  to.gauge("kafka_server_raftmetrics_current_leader", "The metadata quorum's leader; -1 is none", from.leader);
  to.gauge("kafka_server_raftmetrics_current_vote", "The node voted for in this epoch; -1 is none", from.vote);
  to.gauge("kafka_server_raftmetrics_current_epoch", "The metadata quorum's epoch", from.epoch);
  to.gauge("kafka_server_raftmetrics_current_state", "This node's role in the quorum", 1,
           {{"current_state", from.role}});
  to.gauge("kafka_server_raftmetrics_high_watermark", "Offset up to which metadata is committed", from.high_watermark);
  to.gauge("kafka_server_raftmetrics_log_end_offset", "The end of the metadata log", from.log_end);
  to.gauge("kafka_server_raftmetrics_append_records_rate", "Metadata records appended per second as the leader",
           from.recent.appended_per_second);
  to.gauge("kafka_server_raftmetrics_fetch_records_rate", "Metadata records fetched per second",
           from.recent.fetched_per_second);
  to.gauge("kafka_server_raftmetrics_commit_latency_avg", "Milliseconds from an append of metadata to its commit",
           from.recent.commit_latency_ms);
  to.counter("kafka_server_raftchannelmetrics_request_total", "Raft requests sent", from.traffic.requests);
  to.counter("kafka_server_raftchannelmetrics_response_total", "Raft responses received", from.traffic.responses);
  to.counter("kafka_server_raftchannelmetrics_outgoing_byte_total", "Bytes of Raft requests sent",
             from.traffic.sent_bytes);
  to.counter("kafka_server_raftchannelmetrics_incoming_byte_total", "Bytes of Raft responses received",
             from.traffic.received_bytes);
}

void print_replica_manager(const node_sample& sample, page& to) {
  std::int64_t lag_max = 0;
  std::uint64_t needing_repair = 0;
  std::uint64_t keeping_tombstones = 0;
  for (const core_sample& core : sample.cores) {
    for (const core_sample::partition& one : core.partitions) {
      lag_max = std::max(lag_max, one.own_lag);
      if (one.needs_repair) ++needing_repair;
      if (one.is_keeping_tombstones) ++keeping_tombstones;
    }
  }
  to.gauge("kafka_server_replicamanager_leadercount", "Partitions that this broker leads", sample.leaders);
  to.gauge("kafka_server_replicamanager_underreplicatedpartitions", "Partitions led here with replicas out of sync",
           sample.under_replicated);
  to.gauge("kafka_server_replicamanager_underminisrpartitioncount",
           "Partitions led here with fewer replicas in sync than min.insync.replicas", sample.under_min_isr);
  to.gauge("kafka_server_replicamanager_atminisrpartitioncount",
           "Partitions led here with exactly min.insync.replicas in sync", sample.at_min_isr);
  to.gauge("kafka_server_replicafetchermanager_maxlag", "Offsets that this broker's slowest follower is behind",
           lag_max, {{"clientId", "Replica"}});
  to.gauge("moldau_replicas_needing_repair", "Replicas here that are damaged or being filled again", needing_repair);
  to.gauge("moldau_replicas_keeping_tombstones",
           "Replicas here that keep expired tombstones or markers until another replica is in sync",
           keeping_tombstones);
  to.gauge("kafka_log_logmanager_offlinelogdirectorycount", "Log directories that have failed",
           sample.offline_directories);
}

void print_certificates(const node_sample& sample, page& to) {
  for (const certificate_end& one : sample.certificates) {
    const base::labels of{
        {"listener", one.listener},
        {"role", one.is_authority ? "authority" : "certificate"},
        {"subject", connect::is_utf8(one.subject) ? one.subject : values::percent_encode(one.subject)}};
    to.gauge("moldau_certificate_left_seconds", "Until a listener's certificate or authority expires",
             one.left_ms / 1000, of);
    to.gauge("moldau_certificate_notice_seconds", "The time before that from which the node warns",
             one.notice_ms / 1000, of);
  }
}

/// Interpolates within the bucket, as Prometheus' `histogram_quantile` does.
double quantile_ms(const std::vector<std::uint64_t>& buckets, double quantile) {
  const auto bounds = base::histogram::seconds();
  double rank = quantile * static_cast<double>(std::accumulate(buckets.begin(), buckets.end(), std::uint64_t{0}));
  if (rank <= 0) return 0;
  for (std::size_t i = 0; i < bounds.size(); ++i) {
    const auto count = static_cast<double>(buckets[i]);
    const double lower = i == 0 ? 0 : bounds[i - 1];
    if (rank <= count) return (lower + (bounds[i] - lower) * rank / count) * 1000;
    rank -= count;
  }
  return bounds.back() * 1000;
}

void print_request_times(const shard_metrics::request_times& times, page& to) {
  constexpr std::array<std::pair<const char*, double>, 6> quantiles{
      {{"0.50", 0.5}, {"0.75", 0.75}, {"0.95", 0.95}, {"0.98", 0.98}, {"0.99", 0.99}, {"0.999", 0.999}}};
  for (const auto& [request, buckets] : times) {
    for (const auto& [label, quantile] : quantiles) {
      to.gauge("kafka_network_requestmetrics_totaltimems", "Milliseconds from a recent request's arrival to its answer",
               quantile_ms(buckets, quantile), {{"request", request}, {"quantile", label}});
    }
  }
}

void print_process(const node_sample& sample, const node_sample::process& process, page& to) {
  to.gauge("process_resident_memory_bytes", "Memory that the process holds", process.resident_bytes);
  to.gauge("process_cpu_seconds_total", "Processor time used", process.cpu_seconds);
  if (process.open_files) to.gauge("process_open_fds", "File descriptors open", *process.open_files);
  to.gauge("process_max_fds", "The limit on open file descriptors", process.open_files_max);
  if (process.disk_read_bytes) {
    to.gauge("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes read from disks", *process.disk_read_bytes);
  }
  if (process.disk_written_bytes) {
    to.gauge("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes written to disks", *process.disk_written_bytes);
  }
  // Each core does the work of both Kafka's network threads and its request handlers.
  const double available = (sample.uptime_seconds - sample.earlier.uptime_seconds) * sample.core_count;
  const double used = process.cpu_seconds - sample.earlier.cpu_seconds;
  const double idle = available > 0 ? std::clamp(1 - used / available, 0.0, 1.0) : 1.0;
  constexpr std::string_view idle_help = "Share of the cores' recent time that the process left unused, from 0 to 1";
  to.gauge("kafka_network_socketserver_networkprocessoravgidle_percent", idle_help, idle);
  to.gauge("kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", idle_help, idle);
}

void read_disk_traffic(rt::file_system& files, node_sample::process& into) {
  const auto opened = files.open("/proc/self/io", rt::open_mode::read);
  if (!opened) return;
  std::array<std::byte, 512> content{};
  const auto got = (*opened)->read_at(0, content);
  if (!got) return;
  const std::string_view text = as_text(bytes_view(content.data(), *got));
  const auto value_after = [&](std::string_view key) -> std::optional<double> {
    const auto at = text.find(key);
    if (at == std::string_view::npos) return std::nullopt;
    std::uint64_t value = 0;
    std::from_chars(text.data() + at + key.size(), text.data() + text.size(), value);
    return static_cast<double>(value);
  };
  into.disk_read_bytes = value_after("\nread_bytes: ");
  into.disk_written_bytes = value_after("\nwrite_bytes: ");
}

/// /proc/self/stat has this in pages, which have 4, 16 or 64 KiB on arm64.
std::optional<double> read_resident_bytes(rt::file_system& files) {
  const auto opened = files.open("/proc/self/status", rt::open_mode::read);
  if (!opened) return std::nullopt;
  // The list of the user's groups comes first, and may be long.
  std::string text;
  std::array<std::byte, 4096> piece{};
  while (true) {
    const auto got = (*opened)->read_at(text.size(), piece);
    if (!got) return std::nullopt;
    text += as_text(bytes_view(piece.data(), *got));
    if (*got < piece.size()) break;
  }
  const auto number_at = text.find_first_of("0123456789", text.find("\nVmRSS:"));
  if (number_at == std::string::npos) return std::nullopt;
  std::uint64_t size_kib = 0;
  std::from_chars(text.data() + number_at, text.data() + text.size(), size_kib);
  return static_cast<double>(size_kib * 1024);
}

void read_process(rt::file_system& files, node_sample& into) {
  const auto opened = files.open("/proc/self/stat", rt::open_mode::read);
  if (!opened) return;
  std::array<std::byte, 2048> content{};
  const auto got = (*opened)->read_at(0, content);
  if (!got) return;
  // The program's name may hold spaces: what counts comes after its closing bracket, from the third field on.
  std::string_view text = as_text(bytes_view(content.data(), *got));
  const auto name_end = text.rfind(')');
  if (name_end == std::string_view::npos) return;
  text.remove_prefix(name_end + 1);
  std::vector<double> fields;
  while (!text.empty()) {
    const auto from = text.find_first_not_of(' ');
    if (from == std::string_view::npos) break;
    text.remove_prefix(from);
    const auto field = text.substr(0, text.find(' '));
    double value = 0;
    std::from_chars(field.data(), field.data() + field.size(), value);
    fields.push_back(value);
    text.remove_prefix(field.size());
  }
  // Fields 14 (utime) and 15 (stime) of proc(5), of which the first two are gone.
  constexpr std::size_t gone = 3;
  const std::optional<double> resident_bytes = read_resident_bytes(files);
  if (fields.size() <= 15 - gone || !resident_bytes) return;
  into.of_process = node_sample::process{.resident_bytes = *resident_bytes,
                                         .cpu_seconds = (fields[14 - gone] + fields[15 - gone]) / ticks_per_second,
                                         .open_files = std::nullopt,
                                         .open_files_max = files.open_files().max};
  read_disk_traffic(files, *into.of_process);
  if (const auto descriptors = files.list("/proc/self/fd")) {
    into.of_process->open_files = static_cast<double>(descriptors->size());
  }
}

}  // namespace

bool node_sample::shows_partitions() const {
  return config == nullptr || config->string("moldau.metrics.detail") == "partition";
}

rt::task<node_sample> take_sample(control_plane& of, bool is_quorum_started) {
  node_sample out;
  for (unsigned core = 0; core < of.core_count(); ++core) {
    // The state is read anew each time: once a node stops, its cores are taken apart one by one.
    const node_state state = state_of(of.life());
    if (state == node_state::stopping || state == node_state::failed) break;
    out.cores.push_back(co_await of.main_world().call_on(core, [&, core]() -> rt::task<core_sample> {
      shard& there = of.shard_of(core);
      there.metrics().add_recent_times(out.request_times, there.world().now());
      co_return sample_core(there);
    }));
  }
  out.state = state_of(of.life());
  out.connections_refused = of.ports().connections_refused();
  out.self = of.id();
  out.core_count = of.core_count();
  out.offline_directories = of.directories().failed_count();
  out.image = of.view().image;
  out.config = of.view().config;
  if (out.state == node_state::serving) out.certificates = list_certificate_ends(of);
  // Also while the node waits for a majority: an alert on the sum of active controllers needs a series to fire.
  if (is_quorum_started && out.state != node_state::failed) {
    const raft::quorum& quorum = of.metadata().quorum();
    out.of_metadata = node_sample::metadata_counts{
        .active_controller = quorum.is_leader(),
        .leader = quorum.leader().value(),
        .vote = quorum.voted_for().value(),
        .role = std::string(quorum.is_voter() || quorum.is_leader() ? name(quorum.role()) : "observer"),
        .recent = of.meter().read(),
        .traffic = of.quorum_traffic(),
        .epoch = quorum.epoch().value(),
        .high_watermark = quorum.high_watermark().value_or(no_offset).value(),
        .log_end = quorum.end_offset().value(),
        .applied = out.image->provenance.last_offset.value()};
  }
  co_return out;
}

void complete(rt::file_system& files, node_sample& sample) {
  if (sample.has_current_image()) count_image(sample);
  read_process(files, sample);
}

std::string to_text(const node_sample& sample) {
  page to;
  to.gauge("kafka_server_kafkaserver_brokerstate", "1 starting, 2 opening its logs, 3 serving, 7 stopping, 127 failed",
           static_cast<int>(sample.state));
  for (const core_sample& core : sample.cores) {
    if (sample.shows_partitions()) print_partitions(core, to);
    print_core(core, to);
  }
  if (!sample.shows_partitions()) print_topic_totals(sample, to);
  print_replica_manager(sample, to);
  print_certificates(sample, to);
  print_request_times(sample.request_times, to);
  to.counter("moldau_connections_refused_total", "Connections refused because of max.connections.per.ip",
             sample.connections_refused);
  if (sample.has_current_image()) print_image(*sample.of_metadata, sample.layout, to);
  if (sample.of_metadata) {
    print_quorum(*sample.of_metadata, to);
    print_raft(*sample.of_metadata, to);
  }
  to.gauge("moldau_uptime_seconds", "Since the start", sample.uptime_seconds);
  to.gauge("process_start_time_seconds", "When the process started, since 1970", sample.start_seconds);
  if (sample.of_process) print_process(sample, *sample.of_process, to);
  return to.text();
}

}  // namespace moldau::broker
