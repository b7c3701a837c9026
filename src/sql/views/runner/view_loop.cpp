#include "sql/views/runner/view_loop.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "sql/views/runner/input_reader.hpp"
#include "sql/views/runner/input_windows.hpp"
#include "sql/views/runner/overwritten_records.hpp"
#include "sql/views/runner/step_decoder.hpp"
#include "sql/views/runner/timeline.hpp"

namespace moldau::views {
namespace {

constexpr std::int64_t commit_interval_ms = 100;
/// A view that takes longer to reach the next cut saves its progress meanwhile.
constexpr std::int64_t partial_commit_interval_ms = 5000;
constexpr std::size_t unsent_bytes_max = std::size_t{32} << 20U;
/// The clocks of two workers may differ by this much.
constexpr std::int64_t clock_skew_max_ms = 60'000;
/// A view without a step for this long closes its SQL engine.
constexpr std::int64_t engine_idle_max_ms = 30'000;

bool needs_smaller_step(const error& why) {
  return why.code == errc::invalid_record || why.code == errc::message_too_large;
}

bad_record describe_bad_record(const step_record& from, const std::string& cause) {
  const topic_partition partition{from.batch->topic(), from.batch->partition()};
  return {partition, *from.record,
          fmt::format("the record at offset {} in {} can't be used: {}", from.record->offset.value(),
                      sql::describe_partition(partition), cause),
          from.is_misfit};
}

class view_loop {
 public:
  view_loop(const definition& view, progress start, dataflow& operators, destination& output, client::admin& admin,
            const loop_options& options)
      : view_(view),
        operators_(operators),
        output_(output),
        options_(options),
        progress_(std::move(start)),
        committed_(progress_.read),
        decoder_(view),
        overwritten_(view, options.consumer, options.stop),
        streams_(admin, progress_, options.wall_ms, options.stop),
        lookups_(admin, progress_, options.wall_ms, options.stop),
        timeline_(view, progress_, streams_, admin, options) {}

  result<void> run() {
    auto done = run_until_stopped();
    if (!done && (done.error().code != errc::cancelled || !options_.stop.stop_requested())) return done;
    // An abort would show its records twice to consumers that read uncommitted ones.
    return has_uncommitted() && timeline_.is_consistent() ? commit() : result<void>();
  }

 private:
  result<void> run_until_stopped() {
    MOLDAU_TRY(start());
    while (!options_.stop.stop_requested()) {
      MOLDAU_TRY(timeline_.gather(next_commit_ms_, has_uncommitted() && timeline_.is_consistent()));
      MOLDAU_TRY(take_first_step());
      if (const std::vector<record_slice> slices = streams_.take(timeline_.find_limits()); !slices.empty()) {
        MOLDAU_TRY(read_lookups_for(slices));
        MOLDAU_TRY(process(slices));
      }
      if (timeline_.is_check_due()) MOLDAU_TRY(check_inputs());
      MOLDAU_TRY(advance());
      MOLDAU_TRY(commit_if_due());
      announce();
      if (!options_.name.empty() && options_.steady_ms() - last_step_ms_ > engine_idle_max_ms)
        operators_.close_engine();
    }
    return {};
  }

  result<void> start() {
    for (const input_topic& topic : view_.inputs) {
      bool is_only_lookup = true;
      bool needs_tombstones = false;
      for (std::size_t i = 0; i < view_.inputs.size(); ++i) {
        if (view_.inputs[i].name != topic.name) continue;
        is_only_lookup &= view_.plan.inputs[i].mode == input_mode::lookup;
        needs_tombstones |= view_.plan.inputs[i].mode != input_mode::records;
      }
      (is_only_lookup ? lookups_ : streams_).add_topic(topic, needs_tombstones);
    }
    MOLDAU_TRY(lookups_.start(options_.consumer));
    MOLDAU_TRY(streams_.start(options_.consumer));
    MOLDAU_TRY(timeline_.start());
    needs_first_step_ = !progress_.is_loaded;
    MOLDAU_TRY(read_lookups(client::isolation::read_committed));
    return take_first_step();
  }

  /// A count without groups has a row before any record.
  result<void> take_first_step() {
    const auto clock_us = needs_first_step_ ? timeline_.find_first_clock_us() : std::nullopt;
    if (!clock_us) return {};
    needs_first_step_ = false;
    return move_clock(progress_.clock_us != 0 ? progress_.clock_us : *clock_us);
  }

  /// Each record then finds every row that was in a lookup table before that record was committed. Such a row may lie
  /// behind another producer's open transaction, or its own marker may be late. So the view waits for those.
  result<void> read_lookups_for(std::span<const record_slice> slices) {
    const auto is_covered = [&](const record_slice& slice) {
      return slice.records.back().offset < position_in(looked_up_, slice.partition());
    };
    if (lookups_.empty() || std::ranges::all_of(slices, is_covered)) return {};
    MOLDAU_TRY(read_lookups(client::isolation::read_uncommitted));
    // A backlog waits only once.
    for (const record_slice& slice : slices) looked_up_[slice.partition()] = slice.batch.last_stable_offset();
    return {};
  }

  result<void> read_lookups(client::isolation level) {
    MOLDAU_TRY_ASSIGN(const positions ends, lookups_.find_ends(level));
    for (std::int64_t moved_ms = options_.steady_ms();;) {
      MOLDAU_TRY_ASSIGN(const bool is_reached, lookups_.has_reached(ends));
      if (is_reached) return {};
      MOLDAU_TRY(lookups_.fetch(std::chrono::milliseconds(commit_interval_ms), {}));
      const std::vector<record_slice> slices = lookups_.take({});
      MOLDAU_TRY(process(slices));
      if (!slices.empty()) moved_ms = options_.steady_ms();
      if (level == client::isolation::read_committed || options_.steady_ms() - moved_ms < silent_wait_max_ms) continue;
      const auto open =
          std::ranges::find_if(ends, [&](const auto& end) { return progress_.read.at(end.first) < end.second; });
      if (open == ends.end()) continue;
      note_wait(
          fmt::format("the view waits until an open transaction in {} ends, because it may hide rows from lookup()",
                      sql::describe_partition(open->first)));
    }
  }

  void note_wait(std::string cause) {
    if (cause == wait_cause_) return;
    wait_cause_ = std::move(cause);
    output_.note_wait(wait_cause_);
    if (!wait_cause_.empty()) options_.warn(wait_cause_);
  }

  result<void> check_inputs() {
    if (const std::int64_t ahead_ms = (progress_.clock_us / 1000) - options_.wall_ms();
        view_.plan.uses_clock && ahead_ms > clock_skew_max_ms) {
      return stop_with(
          {errc::invalid_request,
           fmt::format("the view's now() is {} s ahead of this machine's clock, and can't go back. Correct "
                       "the clock, restart the view after that time, or build it again with CREATE OR "
                       "REPLACE MATERIALIZED VIEW",
                       ahead_ms / 1000)});
    }
    MOLDAU_TRY(read_lookups(client::isolation::read_committed));
    MOLDAU_TRY(timeline_.check_ends());
    note_wait(timeline_.describe_wait());
    return {};
  }

  result<void> advance() {
    MOLDAU_TRY_ASSIGN(const auto clock_us, timeline_.advance());
    if (!clock_us) return {};
    if (view_.plan.uses_clock && *clock_us > progress_.clock_us) MOLDAU_TRY(move_clock(*clock_us));
    const bool has_arrived = timeline_.arrive();
    if (progress_.is_loaded || count_lag(progress_.read, view_.ends) > 0)
      return has_arrived && has_uncommitted() ? commit() : result<void>();
    progress_.is_loaded = true;
    overwritten_.clear();
    return commit();
  }

  result<void> move_clock(std::int64_t to_us) {
    last_step_ms_ = options_.steady_ms();
    auto changes = operators_.step({}, to_us);
    if (changes) {
      progress_.clock_us = to_us;
      MOLDAU_TRY(write(*std::move(changes)));
      return commit_if_due();
    }
    if (!needs_smaller_step(changes.error())) return std::unexpected(changes.error());
    if (to_us - progress_.clock_us <= 1) return stop_with({errc::invalid_request, changes.error().message});
    MOLDAU_TRY(move_clock(progress_.clock_us + ((to_us - progress_.clock_us) / 2)));
    return move_clock(to_us);
  }

  result<void> process(std::span<const record_slice> slices) {
    for (const auto& [batch, part, size_bytes] : slices) {
      if (options_.holds_secrets != nullptr && std::ranges::any_of(part, options_.holds_secrets)) {
        return fail(errc::topic_authorization_failed,
                    fmt::format("'{}' can't be queried here, because its records may hold secrets", batch.topic()));
      }
    }
    MOLDAU_TRY(decoder_.decode(slices));
    warn_of_truncations();
    const std::span<step_record> records = decoder_.records();
    for (std::size_t i = 0; i < records.size(); ++i) {
      if (!records[i].fault) continue;
      bad_record bad = describe_bad_record(records[i], *records[i].fault);
      MOLDAU_TRY_ASSIGN(const bool is_overwritten, overwritten_.contains(bad.partition, bad.record));
      if (is_overwritten) {
        records[i].fault.reset();
        continue;
      }
      const auto inferred = options_.inferred_ends.find(bad.partition);
      bad.is_valid =
          records[i].is_valid && (inferred == options_.inferred_ends.end() || bad.record.offset >= inferred->second);
      const result<void> allowed =
          records[i].is_fatal ? fail(errc::invalid_request, *records[i].fault) : output_.check_skipping(bad);
      if (allowed) continue;
      MOLDAU_TRY(step(records.first(i)));
      return stop_with(allowed.error());
    }
    return step(records);
  }

  void warn_of_truncations() {
    for (const input_record& change : decoder_.changes()) {
      if (change.kind != input_record::effect::truncation) continue;
      const std::string& topic = view_.inputs[change.input].name;
      if (progress_.read.contains({topic, partition_id(1)}) && truncated_topics_.insert(topic).second)
        options_.warn(sql::describe_unordered_truncation(topic));
    }
  }

  result<void> step(std::span<step_record> records) {
    if (records.empty()) return commit_if_due();
    const auto inputs = decoder_.changes().subspan(records.front().begin, records.back().end - records.front().begin);
    last_step_ms_ = options_.steady_ms();
    auto changes = operators_.step(inputs, progress_.clock_us);
    if (changes) return finish_step(records, *std::move(changes));
    if (!needs_smaller_step(changes.error())) return std::unexpected(changes.error());
    if (records.size() > 1) {
      MOLDAU_TRY(step(records.first(records.size() / 2)));
      return step(records.subspan(records.size() / 2));
    }
    const bad_record bad = describe_bad_record(records.front(), changes.error().message);
    if (changes.error().code == errc::message_too_large) return stop_with({errc::invalid_request, bad.message});
    MOLDAU_TRY_ASSIGN(const bool is_overwritten, overwritten_.contains(bad.partition, bad.record));
    if (!is_overwritten) {
      if (const auto allowed = output_.check_skipping(bad); !allowed) return stop_with(allowed.error());
      records.front().fault = changes.error().message;
    }
    changes = operators_.step(keep_removals(view_.plan, inputs), progress_.clock_us);
    if (changes) return finish_step(records, *std::move(changes));
    return fail(errc::invalid_request, bad.message + "\n  it can't be skipped, because that fails too");
  }

  result<void> finish_step(std::span<const step_record> records, std::vector<result_change> changes) {
    const std::int64_t future_ms = options_.wall_ms() + timestamp_lead_max_ms;
    for (std::size_t i = 0, first = 0; i < records.size(); ++i) {
      const step_record& one = records[i];
      // A record from the future stays in a window for longer.
      if (one.record->timestamp_ms > future_ms)
        progress_.expiring_ms = std::max(progress_.expiring_ms, one.record->timestamp_ms);
      if (one.fault) {
        MOLDAU_TRY(output_.skip(describe_bad_record(one, *one.fault)));
        ++progress_.skipped_records;
      }
      if (i + 1 < records.size() && records[i + 1].batch == one.batch) continue;
      progress_.read.at({one.batch->topic(), one.batch->partition()}) = one.record->offset + 1;
      const std::size_t count = i + 1 - std::exchange(first, i + 1);
      if (const auto known = progress_.record_counts.find(one.batch->topic()); known != progress_.record_counts.end())
        known->second += static_cast<std::int64_t>(count);
    }
    records_read_ += records.size();
    MOLDAU_TRY(write(std::move(changes)));
    return commit_if_due();
  }

  /// Changes on the way between two cuts would show consumers a result that the query never had.
  [[nodiscard]] bool holds_changes() const {
    return timeline_.follows_cuts() && progress_.is_loaded && view_.plan.key != key_kind::none;
  }

  result<void> write(std::vector<result_change> changes) {
    has_changes_ |= !changes.empty();
    if (!holds_changes()) return output_.write(std::move(changes));
    for (result_change& change : changes) {
      unsent_bytes_ += change.key.size() + (change.value ? change.value->size() : 0);
      unsent_.insert_or_assign(std::move(change.key), std::move(change.value));
    }
    return {};
  }

  /// A move of the clock that changes no row waits for the next commit, so an idle view commits nothing.
  [[nodiscard]] bool has_uncommitted() const {
    return has_changes_ || progress_.read != committed_ || (progress_.is_partial && timeline_.is_consistent());
  }

  result<void> commit_if_due() {
    const bool is_between_cuts = progress_.is_loaded && !timeline_.is_consistent();
    const std::int64_t now_ms = options_.steady_ms();
    if (!is_between_cuts || !has_uncommitted()) partial_commit_ms_ = now_ms + partial_commit_interval_ms;
    const bool is_due = now_ms >= (is_between_cuts ? partial_commit_ms_ : next_commit_ms_) && has_uncommitted();
    // Only a view with a name has a place for rows that must wait.
    const bool can_commit = !is_between_cuts || !holds_changes() || !options_.name.empty();
    if (can_commit && (is_due || output_.is_full() || unsent_bytes_ > unsent_bytes_max)) MOLDAU_TRY(commit());
    return output_.observe(progress_, records_read_);
  }

  result<void> commit() {
    next_commit_ms_ = options_.steady_ms() + commit_interval_ms;
    partial_commit_ms_ = options_.steady_ms() + partial_commit_interval_ms;
    committed_ = progress_.read;
    has_changes_ = false;
    progress_.is_partial = !timeline_.is_consistent();
    if (holds_changes()) {
      std::vector<result_change> changes;
      for (auto& [key, value] : std::exchange(unsent_, {})) changes.push_back({key, std::move(value)});
      unsent_bytes_ = 0;
      MOLDAU_TRY(progress_.is_partial ? output_.hold(std::move(changes)) : output_.write(std::move(changes)));
    }
    MOLDAU_TRY(output_.commit(progress_));
    announce();
    return {};
  }

  void announce() {
    if (options_.name.empty() || !progress_.is_loaded || !timeline_.is_consistent() || has_uncommitted()) return;
    if (cut now = timeline_.current(); now != announced_) output_.announce(announced_ = std::move(now));
  }

  /// The view's result then includes everything before the cause, or else its inputs' last cut before it.
  result<void> stop_with(error why) {
    if (has_uncommitted() && timeline_.is_consistent()) MOLDAU_TRY(commit());
    return std::unexpected(std::move(why));
  }

  const definition& view_;
  dataflow& operators_;
  destination& output_;
  const loop_options& options_;
  progress progress_;
  positions committed_;
  step_decoder decoder_;
  overwritten_records overwritten_;
  input_reader streams_;
  /// The topics that are only looked up.
  input_reader lookups_;
  /// For each other partition: the lookup tables have all rows that the records before this offset need.
  positions looked_up_;
  timeline timeline_;
  std::string wait_cause_;
  cut announced_;
  std::set<std::string> truncated_topics_;
  /// With `holds_changes`: each key's last change since the commit.
  std::map<std::string, std::optional<std::string>> unsent_;
  std::size_t unsent_bytes_ = 0;
  bool needs_first_step_ = false;
  bool has_changes_ = false;
  std::uint64_t records_read_ = 0;
  std::int64_t next_commit_ms_ = 0;
  std::int64_t partial_commit_ms_ = 0;
  std::int64_t last_step_ms_ = options_.steady_ms();
};

}  // namespace

result<void> run_view_loop(const definition& view, progress start, dataflow& operators, destination& output,
                           client::admin& admin, const loop_options& options) {
  return view_loop(view, std::move(start), operators, output, admin, options).run();
}

}  // namespace moldau::views
