#include "sql/serve/follower.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "moldau/connect/config.hpp"
#include "sql/query/copy_client_id.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/query/topic_catalog.hpp"
#include "sql/query/topic_table.hpp"
#include "sql/query/view_status.hpp"
#include "sql/records/view_header.hpp"
#include "sql/serve/copy/copy_builder.hpp"

namespace moldau::serve {
namespace {

constexpr std::int64_t ends_interval_ms = 1000;
/// After a longer delay, compaction may have removed tombstones, or made gaps that look like the ends of commits. A
/// short `delete.retention.ms` lowers it, but a copy notices its progress only about once a second.
constexpr std::int64_t reload_delay_max_ms = 60'000;
constexpr std::int64_t reload_delay_min_ms = 5000;

/// Reads the view's status with the consumer of the call before, if there was one.
void read_view_warning(served_table& table, const options& with, client::admin& admin,
                       std::optional<client::consumer>& consumer) {
  std::string warning;
  sql::read_options reading = with.reading;
  reading.on_warning = [&](std::string_view sentence) { warning = hide_cause(with, std::string(sentence)); };
  // A context gives each warning only once.
  sql::read_context context(std::move(reading), table.stop.get_token());
  if (consumer) context.return_consumer(*std::exchange(consumer, std::nullopt));
  sql::warn_of_stale_view(context, admin, table.name());
  const std::string state_topic = sql::view_state_topic(table.name());
  const auto state = views::describe_topic(admin, state_topic);
  if (state && !*state)
    warning = fmt::format("the view '{}' may be out of date: it was dropped, or its state topic is in another cluster",
                          table.name());
  if (!state && state.error().code == errc::topic_authorization_failed) {
    warning = fmt::format("the view '{}' may be out of date; to tell, the service needs the right Read on '{}'",
                          table.name(), state_topic);
  }
  table.note_warning(std::move(warning));
  if (auto kept = context.take_consumer()) consumer = *std::move(kept);
}

struct sampled_topic {
  std::shared_ptr<const sql::topic_layout> layout;
  std::vector<sql::offset_range> ranges;
  bool needs_copy = false;
};

result<sampled_topic> sample_topic(sql::read_options with, client::admin& admin, const std::string& name,
                                   const std::stop_token& stop) {
  sql::topic_catalog topics(std::move(with));
  topics.begin_statement({.stop = stop, .only_samples = true});
  const auto open = [&](bool is_plain_name) -> result<sampled_topic> {
    MOLDAU_TRY_ASSIGN(const auto table, topics.open({.name = name, .is_plain_name = is_plain_name}));
    const sql::topic_table::definition& source = dynamic_cast<const sql::topic_table&>(*table).source();
    // The catalog ignores case, but rights don't.
    if (source.ranges.front().partition.topic != name)
      return fail(errc::unknown_topic_or_partition, fmt::format("there is no topic '{}'", name));
    return sampled_topic{source.layout, source.ranges};
  };
  MOLDAU_TRY_ASSIGN(sampled_topic out, open(true));
  if (records::read_view_header(out.layout->view_header)) {
    out.needs_copy = out.ranges.size() == 1;
    return out;
  }
  MOLDAU_TRY_ASSIGN(const auto configs, views::read_topic_configs(admin, name));
  if (!configs.contains("cleanup.policy")) {
    return fail(errc::topic_authorization_failed,
                fmt::format("the service needs the right DescribeConfigs on '{0}', to know whether it is compacted; "
                            "topic('{0}') and latest('{0}') work without it",
                            name));
  }
  // With "delete" too, retention removes rows without a record that says so.
  if (configs.at("cleanup.policy") != "compact") return out;
  MOLDAU_TRY_ASSIGN(out, open(false));
  out.needs_copy = true;
  return out;
}

/// One copy, from its load until it needs a successor.
class copy_reader {
 public:
  copy_reader(served_table& table, const options& with, client::admin& admin)
      : table_(table), options_(with), admin_(admin), stop_(table.stop.get_token()) {}

  /// Returns false if the topic has no current rows.
  result<bool> open(block_store& blocks, bool samples_all) {
    MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe());
    id_ = topic.id;
    partitions_ = views::list_partitions(topic);
    sql::read_options reading = options_.reading;
    reading.samples_all = samples_all;
    MOLDAU_TRY_ASSIGN(const sampled_topic sampled, sample_topic(std::move(reading), admin_, table_.name(), stop_));
    if (!sampled.needs_copy) return false;
    std::int64_t begin_sum = 0;
    for (const topic_partition& partition : partitions_) positions_[partition] = offset(0);
    for (const sql::offset_range& range : sampled.ranges) {
      if (positions_.contains(range.partition)) positions_[range.partition] = range.begin;
      begin_sum += range.begin.value();
    }
    begins_ = positions_;
    copy_ = std::make_shared<table_copy>(table_shape(id_.to_string(), *sampled.layout, begin_sum), blocks);
    builder_.emplace(copy_, partitions_.size(),
                     std::ranges::all_of(sampled.ranges, [](const sql::offset_range& one) { return one.size() == 0; }));
    sql::read_context context(options_.reading, stop_);
    if (!copy_->shape.has_key) {
      MOLDAU_TRY_ASSIGN(positions_.at(partitions_.front()),
                        sql::find_tail(context, sampled.ranges.front(), table_copy::recent_rows_max));
    }
    client::consumer_options consuming = context.options().consumer;
    // A client id of the operator's may have a quota, so it stays.
    if (consuming.client.client_id == "moldau-serve")
      consuming.client.client_id = std::string(sql::copy_client_id_prefix) + table_.name();
    consuming.fetch_max_wait_ms = 500;
    MOLDAU_TRY_ASSIGN(consumer_, client::consumer::make(std::move(consuming)));
    MOLDAU_TRY(consumer_->assign(positions_).stopped_by(stop_).get());
    return true;
  }

  [[nodiscard]] bool is_view() const { return copy_->shape.is_view(); }

  result<void> load() {
    // Compaction may remove a key's record for a later one beyond the ends. So the load ends with a quick round.
    for (int round = 0; round < 2 || now_ms() - target_ms_ > std::min(ends_interval_ms * 10, reload_delay_ms_);
         ++round) {
      MOLDAU_TRY(list_ends());
      while (!has_reached_target()) {
        if (now_ms() - progress_ms_ > options_.reading.consumer.client.api_timeout_ms)
          return fail(errc::timed_out, fmt::format("no broker sends the records of '{}'", table_.name()));
        MOLDAU_TRY(poll(/*stops_at_target=*/true));
      }
    }
    table_.note_current(current_ms_ = target_ms_);
    return builder_->finish_loading();
  }

  /// Returns only with the reason for a new copy.
  result<void> follow() {
    publish();
    for (std::int64_t listed_ms = now_ms(); true;) {
      if (has_reached_target() && !builder_->has_open_commit()) {
        table_.note_current(current_ms_ = target_ms_);
        if (now_ms() - listed_ms >= ends_interval_ms || now_ms() < listed_ms) {
          // A short outage needs no new copy.
          if (const auto listed = list_ends(); !listed && !is_outage(listed.error())) return listed;
          listed_ms = now_ms();
        }
      }
      const views::positions before = positions_;
      MOLDAU_TRY(poll(/*stops_at_target=*/false));
      if (positions_ != before && !builder_->has_open_commit()) publish();
    }
  }

  [[nodiscard]] static bool is_outage(const error& why) {
    return why.code != errc::unknown_topic_or_partition &&
           (why.retriable() || why.code == errc::timed_out || why.code == errc::network_exception);
  }

 private:
  [[nodiscard]] std::int64_t now_ms() const { return options_.reading.wall_ms(); }

  void publish() {
    if (!is_view()) table_.note_warning(builder_->describe_migrations());
    table_.publish(copy_, positions_);
  }

  result<client::described_topic> describe() {
    MOLDAU_TRY_ASSIGN(auto topic, views::describe_topic(admin_, table_.name()));
    if (!topic) return fail(errc::unknown_topic_or_partition, fmt::format("there is no topic '{}'", table_.name()));
    return *std::move(topic);
  }

  result<void> list_ends() {
    const std::int64_t time_ms = now_ms();
    MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe());
    if (topic.id != id_ || topic.partitions.size() != partitions_.size())
      return fail(errc::log_truncated, "its topic is new, or has more partitions");
    if (listings_++ % 10 == 0) {
      MOLDAU_TRY_ASSIGN(auto configs, views::read_topic_configs(admin_, table_.name()));
      if (!is_view() && configs["cleanup.policy"] != "compact")
        return fail(errc::log_truncated, "its cleanup.policy has changed");
      reload_delay_ms_ =
          std::clamp(connect::detail::parse<std::int64_t>(configs["delete.retention.ms"]).value_or(INT64_MAX),
                     reload_delay_min_ms, reload_delay_max_ms);
    }
    // Compaction leaves a partition's beginning alone.
    MOLDAU_TRY_ASSIGN(
        const views::positions begins,
        views::list_offsets(admin_, partitions_, client::offset_spec::earliest(), client::isolation::read_committed));
    if (copy_->shape.has_key ? views::count_lag(begins_, begins) > 0
                             : builder_->has_row_before(begins.at(partitions_.front())))
      return fail(errc::log_truncated, "records of its topic were deleted");
    MOLDAU_TRY_ASSIGN(target_, views::list_offsets(admin_, partitions_, client::offset_spec::latest(),
                                                   client::isolation::read_committed));
    target_ms_ = progress_ms_ = time_ms;
    return {};
  }

  [[nodiscard]] bool has_reached_target() const {
    return std::ranges::all_of(target_, [&](const auto& end) { return positions_.at(end.first) >= end.second; });
  }

  result<void> poll(bool stops_at_target) {
    MOLDAU_TRY_ASSIGN(const client::polled polled,
                      consumer_->poll(std::chrono::milliseconds(stops_at_target ? 50 : 250)).stopped_by(stop_).get());
    if (!stops_at_target && now_ms() - current_ms_ > reload_delay_ms_)
      return fail(errc::log_truncated,
                  fmt::format("it has been behind its topic for over {} s", reload_delay_ms_ / 1000));
    std::map<topic_partition, offset> stable_ends;
    for (const client::record_batch& batch : polled.batches) {
      const topic_partition partition{table_.name(), batch.partition()};
      const offset end = stops_at_target ? target_.at(partition) : offset(INT64_MAX);
      for (const record_view& record : batch) {
        if (record.offset >= end) break;
        if (const auto holds_secrets = options_.reading.holds_secrets;
            holds_secrets != nullptr && holds_secrets(record))
          return fail(errc::topic_authorization_failed, "its records may hold secrets");
        MOLDAU_TRY(builder_->add(batch.partition(), record));
      }
      stable_ends[partition] = batch.last_stable_offset();
    }
    for (auto& [partition, position] : positions_) {
      const bool has_records = stable_ends.contains(partition);
      // Markers and aborted records move the position too.
      if (!has_records && position >= target_.at(partition) && !builder_->has_open_commit() &&
          !std::ranges::contains(polled.ends, partition))
        continue;
      MOLDAU_TRY_ASSIGN(offset reached, consumer_->position(partition).stopped_by(stop_).get());
      // A later offset may be within a commit.
      if (stops_at_target && reached > target_.at(partition)) {
        reached = std::max(position, target_.at(partition));
        MOLDAU_TRY(consumer_->seek(partition, reached).stopped_by(stop_).get());
        MOLDAU_TRY(consumer_->pause({partition}).stopped_by(stop_).get());
        paused_.push_back(partition);
      }
      if (std::exchange(position, reached) != reached) progress_ms_ = now_ms();
      MOLDAU_TRY(
          builder_->reach(partition.partition, position, has_records ? stable_ends[partition] : offset(INT64_MAX)));
    }
    if (stops_at_target && has_reached_target() && !paused_.empty())
      MOLDAU_TRY(consumer_->resume(std::exchange(paused_, {})).stopped_by(stop_).get());
    return {};
  }

  served_table& table_;
  const options& options_;
  client::admin& admin_;
  const std::stop_token stop_;
  topic_id id_;
  std::vector<topic_partition> partitions_;
  std::shared_ptr<table_copy> copy_;
  std::optional<copy_builder> builder_;
  std::optional<client::consumer> consumer_;
  views::positions begins_;
  views::positions positions_;
  /// Those that a load has read up to their ends.
  std::vector<topic_partition> paused_;
  /// The last stable offsets at `target_ms_`.
  views::positions target_;
  std::int64_t target_ms_ = 0;
  /// The time of the last target that was reached.
  std::int64_t current_ms_ = 0;
  std::int64_t progress_ms_ = 0;
  std::int64_t reload_delay_ms_ = reload_delay_max_ms;
  std::uint64_t listings_ = 0;
};

}  // namespace

std::string hide_cause(const options& with, std::string status) {
  const std::size_t colon = status.find(": ");
  if (with.login_mechanisms.empty() || colon == std::string::npos) return status;
  return status.substr(0, colon) + "; SHOW MATERIALIZED VIEWS in 'moldau sql' gives the cause";
}

bool pause_for(std::chrono::milliseconds time, const std::stop_token& stop) {
  std::mutex unshared;
  std::unique_lock lock(unshared);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

result<std::vector<sql::column>> describe_table(const options& with, client::admin& admin, const std::string& name,
                                                const std::stop_token& stop) {
  MOLDAU_TRY_ASSIGN(const sampled_topic sampled, sample_topic(with.reading, admin, name, stop));
  return sampled.needs_copy ? table_shape("", *sampled.layout).columns : sampled.layout->columns;
}

void follow_table(served_table& table, const options& with, client::admin& admin, block_store& blocks,
                  const std::function<void()>& on_view) {
  bool has_copy = false;
  bool is_watched = false;
  // A sample may miss a field. A view's columns may also change during a load.
  int misfits = 0;
  while (!table.stop.stop_requested()) {
    copy_reader reader(table, with, admin);
    const result<bool> needs_copy = reader.open(blocks, misfits > 0);
    if (needs_copy == false) return table.publish(nullptr, {});
    const result<void> loaded = needs_copy ? reader.load() : std::unexpected(needs_copy.error());
    if (loaded && reader.is_view() && !std::exchange(is_watched, true)) {
      std::optional<client::consumer> none;
      read_view_warning(table, with, admin, none);
      on_view();
    }
    has_copy |= loaded.has_value();
    const error why = loaded ? reader.follow().error() : loaded.error();
    if (why.code == errc::cancelled) return;
    misfits = loaded ? 0 : misfits + (why.code == errc::invalid_record ? 1 : 0);
    const bool may_pass = why.code == errc::log_truncated || why.code == errc::offset_out_of_range ||
                          (why.code == errc::invalid_record ? misfits <= 2 : has_copy && copy_reader::is_outage(why));
    if (!loaded && !may_pass) {
      const std::string message = fmt::format("'{}' can't be served: {}", table.name(), why.message);
      if (has_copy) with.log(message);
      return table.fail({why.code, message});
    }
    const std::string cause = why.message.substr(0, why.message.find('\n'));
    table.note_problem("it is being loaded again: " + cause);
    if (loaded) with.log(fmt::format("loading '{}' again: {}", table.name(), cause));
    if (!loaded && why.code != errc::invalid_record) pause_for(std::chrono::seconds(1), table.stop.get_token());
  }
}

void watch_view_status(served_table& table, const options& with, client::admin& admin) {
  std::optional<client::consumer> consumer;
  while (pause_for(std::chrono::seconds(2), table.stop.get_token())) read_view_warning(table, with, admin, consumer);
}

}  // namespace moldau::serve
