#include <algorithm>
#include <atomic>
#include <chrono>

#include "admin/cli/io/io_clock.hpp"
#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/record_formatter.hpp"
#include "admin/kafka_tools/tools.hpp"

namespace moldau::kafka_tools {
namespace {

constexpr auto console_poll_timeout = std::chrono::milliseconds(100);
constexpr std::int64_t partition_check_interval_ms = 1'000;

std::int64_t steady_ms() {
  return cli::io::steady_ns() / 1'000'000;
}

struct consumer_plan {
  client::consumer_options options;
  /// Whether the user named a group, whose offsets are to be committed.
  bool commits = false;
  /// Without a group: whether the partitions that exist at the start are read from their end.
  bool starts_at_end = false;
  std::int64_t max_messages = -1;
  std::int64_t timeout_ms = -1;
};

result<consumer_plan> plan_consumer(const arguments& given, const environment& system) {
  MOLDAU_TRY(given.one_of("topic include whitelist"));
  if (given.has("offset")) {
    MOLDAU_TRY(given.required("partition"));
    MOLDAU_TRY(given.forbid("from-beginning", "offset"));
  }
  if (given.has("partition")) MOLDAU_TRY(given.forbid("include whitelist group", "partition"));
  MOLDAU_TRY_ASSIGN(const auto settings, client_settings(given));
  MOLDAU_TRY_ASSIGN(auto properties, settings.client_properties());
  if (const auto group = given.value("group");
      group && properties.emplace("group.id", *group).first->second != *group) {
    return usage_error("--group and the property group.id differ");
  }
  if (given.has("from-beginning") && properties.emplace("auto.offset.reset", "earliest").first->second != "earliest") {
    return usage_error("--from-beginning contradicts the property auto.offset.reset");
  }
  if (const auto level = given.value("isolation-level")) properties["isolation.level"] = *level;
  // Kafka's defaults, which differ from the client's.
  properties.try_emplace("auto.offset.reset", "latest");
  properties.try_emplace("isolation.level", "read_uncommitted");
  if (given.has("partition")) properties.erase("group.id");
  const bool has_group = properties.contains("group.id");
  if (!has_group && !given.has("topic")) {
    properties["group.id"] = fmt::format("console-consumer-{}", system.random() % 100'000);
  }
  consumer_plan out;
  MOLDAU_TRY_ASSIGN(out.options, client::consumer_options::from_properties(properties));
  // Only the records that were printed are committed.
  out.commits = std::exchange(out.options.auto_commit, false) && has_group;
  if (!out.options.group_id && out.options.offset_reset == client::offset_reset::latest) {
    // Partitions that appear later are read from their beginning.
    out.options.offset_reset = client::offset_reset::earliest;
    out.starts_at_end = true;
  }
  MOLDAU_TRY_ASSIGN(out.max_messages, given.number<std::int64_t>("max-messages", -1));
  MOLDAU_TRY_ASSIGN(out.timeout_ms, given.number<std::int64_t>("timeout-ms", -1));
  if (out.timeout_ms >= 0) {
    // The first requests must not outlast the timeout by a minute where no broker responds.
    auto& client = out.options.client;
    client.api_timeout_ms = std::min(client.api_timeout_ms, std::max<std::int64_t>(out.timeout_ms, 5'000));
    client.request_timeout_ms = std::min(client.request_timeout_ms, client.api_timeout_ms);
  }
  cli::note_silence(out.options.client, out.options.client.api_timeout_ms);
  return out;
}

class console_consumer {
 public:
  console_consumer(const arguments& given, const consumer_plan& plan, client::consumer& consumer)
      : given_(given), plan_(plan), consumer_(consumer), topic_(given.value("topic").value_or("")) {}

  [[nodiscard]] std::int64_t printed() const { return printed_; }

  result<void> start() {
    if (const auto pattern = given_.value("include whitelist")) return consumer_.subscribe_matching(*pattern).get();
    if (plan_.options.group_id) return consumer_.subscribe({topic_}).get();
    std::vector<topic_partition> partitions;
    if (given_.has("partition")) {
      MOLDAU_TRY_ASSIGN(const auto id, given_.number<std::int32_t>("partition", 0));
      partitions.push_back({topic_, partition_id(id)});
    } else {
      MOLDAU_TRY_ASSIGN(partitions, topic_partitions());
      follows_topic_ = true;
    }
    if (partitions.empty()) {
      cli::io::tell(fmt::format("The topic {} doesn't exist yet: waiting for it\n", topic_));
      return {};
    }
    assigned_ = partitions.size();
    const std::string from = given_.value("offset").value_or(plan_.starts_at_end ? "latest" : "");
    if (from.empty()) return consumer_.assign(partitions).get();
    MOLDAU_TRY_ASSIGN(
        auto positions,
        (from == "latest" ? consumer_.end_offsets(partitions) : consumer_.beginning_offsets(partitions)).get());
    if (from != "latest" && from != "earliest") {
      MOLDAU_TRY_ASSIGN(const auto number, parse_number<std::int64_t>(from, "--offset"));
      MOLDAU_TRY_ASSIGN(const auto ends, consumer_.end_offsets(partitions).get());
      if (number < 0) return usage_error("--offset must be earliest, latest or a number from 0");
      positions[partitions.front()] = std::min(offset(number), ends.at(partitions.front()));
    }
    return consumer_.assign(std::move(positions)).get();
  }

  result<void> run(const record_formatter& formatter, const std::atomic<bool>& is_interrupted) {
    std::int64_t last_record_ms = steady_ms();
    while (!is_interrupted && !has_enough()) {
      MOLDAU_TRY_ASSIGN(const auto polled, poll());
      const std::int64_t before = printed_;
      for (const client::record_batch& batch : polled.batches) MOLDAU_TRY(print_batch(formatter, batch));
      MOLDAU_TRY(cli::io::flush_out());
      MOLDAU_TRY(commit(false));
      if (printed_ != before) {
        last_record_ms = steady_ms();
      } else if (plan_.timeout_ms >= 0 && steady_ms() - last_record_ms >= plan_.timeout_ms) {
        cli::io::tell(fmt::format("TimeoutException: no record for {} ms\n", plan_.timeout_ms));
        break;
      }
      MOLDAU_TRY(assign_new_partitions());
    }
    return commit(true);
  }

 private:
  [[nodiscard]] bool has_enough() const { return plan_.max_messages >= 0 && printed_ >= plan_.max_messages; }

  result<client::polled> poll() {
    if (!follows_topic_ || assigned_ != 0) return consumer_.poll(console_poll_timeout).get();
    // The topic doesn't exist yet.
    cli::io::sleep_until_ns(cli::io::steady_ns() + std::chrono::nanoseconds(console_poll_timeout).count());
    return client::polled{};
  }

  /// None while the topic doesn't exist.
  result<std::vector<topic_partition>> topic_partitions() {
    const auto ids = consumer_.partitions_of(topic_).get();
    std::vector<topic_partition> out;
    if (!ids && ids.error().code == errc::unknown_topic_or_partition) return out;
    if (!ids) return std::unexpected(ids.error());
    for (const partition_id id : *ids) out.push_back({topic_, id});
    return out;
  }

  result<void> assign_new_partitions() {
    if (!follows_topic_ || steady_ms() < next_check_ms_) return {};
    const auto partitions = topic_partitions();
    next_check_ms_ = steady_ms() + partition_check_interval_ms;
    if (!partitions) return is_temporary(partitions.error()) ? result<void>() : std::unexpected(partitions.error());
    if (partitions->size() <= assigned_) return {};
    assigned_ = partitions->size();
    return consumer_.assign(*partitions).get();
  }

  result<void> print_batch(const record_formatter& formatter, const client::record_batch& batch) {
    if (has_enough()) return {};
    client::committed_offset next = batch.position();
    for (const record_view& record : batch) {
      if (has_enough()) {
        next = {.offset = record.offset};
        break;
      }
      const auto text = formatter.format(batch.partition(), record);
      if (text) {
        MOLDAU_TRY(cli::io::write_out(*text));
      } else if (given_.has("skip-message-on-error")) {
        cli::io::tell(fmt::format("Skipping offset {}: {}\n", record.offset.value(), text.error().message));
      } else {
        return std::unexpected(text.error());
      }
      ++printed_;
    }
    if (plan_.commits) uncommitted_[{batch.topic(), batch.partition()}] = next;
    return {};
  }

  static bool is_temporary(const error& why) {
    return why.retriable() || why.code == errc::timed_out || why.code == errc::broker_not_available;
  }

  /// A commit that a rebalance overtakes is dropped: the next owner prints those records again.
  result<void> commit(bool is_last) {
    if (uncommitted_.empty()) return {};
    MOLDAU_TRY_ASSIGN(const auto owned, consumer_.assignment().get());
    std::erase_if(uncommitted_, [&](const auto& entry) { return std::ranges::count(owned, entry.first) == 0; });
    if (uncommitted_.empty()) return {};
    const auto done = consumer_.commit(uncommitted_).get();
    if (done || done.error().code == errc::rebalance_in_progress || done.error().code == errc::illegal_generation ||
        done.error().code == errc::unknown_member_id) {
      uncommitted_.clear();
      return {};
    }
    return !is_last && is_temporary(done.error()) ? result<void>() : done;
  }

  const arguments& given_;
  const consumer_plan& plan_;
  client::consumer& consumer_;
  std::string topic_;
  /// Whether it reads all partitions of the topic without a group.
  bool follows_topic_ = false;
  std::size_t assigned_ = 0;
  std::int64_t next_check_ms_ = 0;
  std::int64_t printed_ = 0;
  std::map<topic_partition, client::committed_offset> uncommitted_;
};

result<void> run_console_consumer(const arguments& given, const environment& system) {
  MOLDAU_TRY_ASSIGN(const auto formatter, record_formatter::make(given));
  MOLDAU_TRY_ASSIGN(const auto plan, plan_consumer(given, system));
  std::atomic<bool> has_started = false;
  std::atomic<bool> is_interrupted = false;
  // Installed before the client's thread starts, which inherits the signal mask.
  const cli::io::on_interrupt stop([&] {
    if (!has_started) cli::io::end_interrupted();
    cli::io::let_next_interrupt_end();
    is_interrupted = true;
  });
  MOLDAU_TRY_ASSIGN(auto consumer, client::consumer::make(plan.options));
  console_consumer console(given, plan, consumer);
  MOLDAU_TRY(console.start());
  has_started = true;
  const auto done = console.run(formatter, is_interrupted);
  cli::io::tell(fmt::format("Processed a total of {} messages\n", console.printed()));
  // A reader such as `head` may close the pipe early.
  return done || done.error().code == errc::closed ? result<void>() : done;
}

}  // namespace

const tool console_consumer_tool{
    .name = "kafka-console-consumer",
    .options = {.flags = "from-beginning skip-message-on-error",
                .single = "bootstrap-server command-config consumer.config topic include whitelist group partition "
                          "offset max-messages timeout-ms isolation-level formatter formatter-config key-deserializer "
                          "value-deserializer",
                .repeated = "command-property consumer-property formatter-property property"},
    .run = run_console_consumer};

}  // namespace moldau::kafka_tools
