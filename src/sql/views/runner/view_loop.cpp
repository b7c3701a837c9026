#include "sql/views/runner/view_loop.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "sql/views/runner/input_reader.hpp"
#include "sql/views/runner/input_windows.hpp"
#include "sql/views/runner/overwritten_records.hpp"
#include "sql/views/runner/step_decoder.hpp"

namespace moldau::views {
namespace {

constexpr std::int64_t commit_interval_ms = 100;
/// The intervals at which the loop lists its inputs' ends. The clock moves only then.
constexpr std::int64_t clock_interval_ms = 250;
constexpr std::int64_t check_interval_ms = 1000;
/// The longest wait for the end of an input view's commit.
constexpr std::int64_t commit_delay_max_ms = 60'000;
/// The clocks of two workers may differ by this much.
constexpr std::int64_t clock_skew_max_ms = 60'000;
constexpr std::size_t step_records_max = 16'384;
constexpr std::size_t step_input_bytes_max = std::size_t{8} << 20U;

/// The records before these ends include all that existed at this time.
struct read_target {
  std::int64_t time_ms = 0;
  positions ends;
};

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
        admin_(admin),
        options_(options),
        progress_(std::move(start)),
        committed_(progress_.read),
        decoder_(view),
        overwritten_(view, options.consumer, options.stop),
        streams_(admin, progress_, options.wall_ms, options.stop),
        lookups_(admin, progress_, options.wall_ms, options.stop) {}

  result<void> run() {
    auto done = run_until_stopped();
    if (!done && (done.error().code != errc::cancelled || !options_.stop.stop_requested())) return done;
    // An abort would show its records twice to consumers that read uncommitted ones.
    return has_uncommitted() && open_commits_.empty() ? commit() : result<void>();
  }

 private:
  result<void> run_until_stopped() {
    MOLDAU_TRY(start());
    while (!options_.stop.stop_requested()) {
      MOLDAU_TRY_ASSIGN(const auto batches, gather());
      if (!batches.empty()) {
        MOLDAU_TRY(read_lookups());
        MOLDAU_TRY(process_whole_commits(batches));
      }
      MOLDAU_TRY(close_read_commits());
      if (options_.steady_ms() >= next_check_ms_) MOLDAU_TRY(check_inputs());
      MOLDAU_TRY(advance());
      MOLDAU_TRY(commit_if_due());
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
      if (topic.is_view && !is_only_lookup && view_.plan.key != key_kind::none) input_views_.insert(topic.name);
      (is_only_lookup ? lookups_ : streams_).add_topic(topic, needs_tombstones);
    }
    MOLDAU_TRY(lookups_.start(options_.consumer));
    MOLDAU_TRY(streams_.start(options_.consumer));
    MOLDAU_TRY(read_lookups());
    if (progress_.is_loaded) return {};
    target_ = {view_.created_ms, view_.ends};
    // A count without groups has a row before any record.
    return move_clock(progress_.clock_us);
  }

  /// Waits for records. Those that arrive before the next commit make one step, because each step has a fixed cost.
  result<std::vector<client::record_batch>> gather() {
    std::vector<client::record_batch> out;
    std::size_t records = 0;
    std::size_t bytes = 0;
    while (true) {
      const std::int64_t now_ms = options_.steady_ms();
      const std::int64_t idle_until_ms = target_ ? now_ms + commit_interval_ms : next_check_ms_;
      const std::int64_t commit_ms =
          out.empty() && !open_commits_.empty() ? now_ms + commit_interval_ms : next_commit_ms_;
      const std::int64_t until_ms = !out.empty() || has_uncommitted() ? commit_ms : idle_until_ms;
      MOLDAU_TRY_ASSIGN(auto polled,
                        streams_.poll(std::chrono::milliseconds(std::max<std::int64_t>(0, until_ms - now_ms))));
      for (client::record_batch& batch : polled) {
        records += batch.size();
        for (const record_view& record : batch) bytes += record.value.value_or(bytes_view()).size();
        out.push_back(std::move(batch));
      }
      if (out.empty() || records >= step_records_max || bytes >= step_input_bytes_max ||
          options_.steady_ms() >= next_commit_ms_ || options_.stop.stop_requested()) {
        return out;
      }
    }
  }

  /// Half of an input view's commit is a state that this view never had, so no commit here may follow it. A
  /// transaction's marker takes an offset, so a gap shows where such a commit has ended.
  result<void> process_whole_commits(std::span<const client::record_batch> batches) {
    if (input_views_.empty()) return process(batches);
    positions next = progress_.read;
    std::size_t last_start = batches.size();
    for (std::size_t i = 0; i < batches.size(); ++i) {
      if (!input_views_.contains(batches[i].topic())) continue;
      offset& expected = next.at({batches[i].topic(), batches[i].partition()});
      for (const record_view& record : batches[i]) {
        if (record.offset > expected) last_start = i;
        expected = record.offset + 1;
      }
    }
    if (last_start == batches.size()) return process(batches);
    MOLDAU_TRY(process(batches.first(last_start)));
    open_commits_.erase({batches[last_start].topic(), batches[last_start].partition()});
    MOLDAU_TRY(commit_if_due());
    return process(batches.subspan(last_start));
  }

  /// An input view's commit is also complete if only its marker is unread.
  result<void> close_read_commits() {
    if (open_commits_.empty()) return {};
    if (options_.steady_ms() - open_since_ms_ > commit_delay_max_ms) open_commits_.clear();
    MOLDAU_TRY_ASSIGN(const positions ends,
                      list_offsets(admin_, {open_commits_.begin(), open_commits_.end()}, client::offset_spec::latest(),
                                   client::isolation::read_committed));
    // Aborted records may follow the marker.
    for (const auto& [partition, end] : ends) {
      MOLDAU_TRY_ASSIGN(const bool is_reached, streams_.has_reached({{partition, end - 1}}));
      if (is_reached) open_commits_.erase(partition);
    }
    return {};
  }

  /// A record then finds every row that was in a lookup table before that record was written, unless an open
  /// transaction hides that row.
  result<void> read_lookups() {
    MOLDAU_TRY_ASSIGN(const positions ends, lookups_.find_ends());
    while (true) {
      MOLDAU_TRY_ASSIGN(const bool is_reached, lookups_.has_reached(ends));
      if (is_reached) return {};
      MOLDAU_TRY_ASSIGN(const auto batches, lookups_.poll(std::chrono::milliseconds(commit_interval_ms)));
      MOLDAU_TRY(process(batches));
    }
  }

  result<void> check_inputs() {
    const std::int64_t now_ms = options_.wall_ms();
    if (const std::int64_t ahead_ms = (progress_.clock_us / 1000) - now_ms;
        view_.plan.uses_clock && ahead_ms > clock_skew_max_ms) {
      return stop_with(
          {errc::invalid_request,
           fmt::format("the view's now() is {} s ahead of this machine's clock, and can't go back. Correct "
                       "the clock, restart the view after that time, or build it again with CREATE OR "
                       "REPLACE MATERIALIZED VIEW",
                       ahead_ms / 1000)});
    }
    MOLDAU_TRY(read_lookups());
    MOLDAU_TRY_ASSIGN(positions ends, streams_.find_ends());
    // A view that lags keeps its target, or its clock would never move.
    if (!target_) target_ = {now_ms, std::move(ends)};
    next_check_ms_ = options_.steady_ms() + (view_.plan.uses_clock ? clock_interval_ms : check_interval_ms);
    return {};
  }

  result<void> advance() {
    if (!target_ || (!progress_.is_loaded && !open_commits_.empty())) return {};
    MOLDAU_TRY_ASSIGN(const bool is_reached, streams_.has_reached(target_->ends));
    if (!is_reached) return {};
    const std::int64_t time_ms = std::exchange(target_, std::nullopt)->time_ms;
    progress_.caught_up_ms = std::max(progress_.caught_up_ms, time_ms);
    if (view_.plan.uses_clock && time_ms * 1000 > progress_.clock_us) MOLDAU_TRY(move_clock(time_ms * 1000));
    if (std::exchange(progress_.is_loaded, true)) return {};
    overwritten_.clear();
    return commit();
  }

  result<void> move_clock(std::int64_t to_us) {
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

  result<void> process(std::span<const client::record_batch> batches) {
    for (const client::record_batch& batch : batches) {
      if (options_.holds_secrets != nullptr && std::ranges::any_of(batch, options_.holds_secrets)) {
        return fail(errc::topic_authorization_failed,
                    fmt::format("'{}' can't be queried here, because its records may hold secrets", batch.topic()));
      }
    }
    MOLDAU_TRY(decoder_.decode(batches));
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
    for (std::size_t i = 0; i < records.size(); ++i) {
      const step_record& one = records[i];
      // A record from the future stays in a window for longer.
      if (one.record->timestamp_ms > future_ms)
        progress_.expiring_ms = std::max(progress_.expiring_ms, one.record->timestamp_ms);
      if (one.fault) {
        MOLDAU_TRY(output_.skip(describe_bad_record(one, *one.fault)));
        ++progress_.skipped_records;
      }
      if (i + 1 < records.size() && records[i + 1].batch == one.batch) continue;
      const topic_partition partition{one.batch->topic(), one.batch->partition()};
      progress_.read.at(partition) = one.record->offset + 1;
      if (!input_views_.contains(partition.topic)) continue;
      if (open_commits_.empty()) open_since_ms_ = options_.steady_ms();
      open_commits_.insert(partition);
    }
    records_read_ += records.size();
    MOLDAU_TRY(write(std::move(changes)));
    return commit_if_due();
  }

  result<void> write(std::vector<result_change> changes) {
    has_changes_ |= !changes.empty();
    return output_.write(std::move(changes));
  }

  /// A move of the clock that changes no row waits for the next commit, so an idle view writes nothing.
  [[nodiscard]] bool has_uncommitted() const { return has_changes_ || progress_.read != committed_; }

  result<void> commit_if_due() {
    const bool is_due = options_.steady_ms() >= next_commit_ms_ && has_uncommitted() && open_commits_.empty();
    if (is_due || output_.is_full()) MOLDAU_TRY(commit());
    return output_.observe(progress_, records_read_);
  }

  result<void> commit() {
    next_commit_ms_ = options_.steady_ms() + commit_interval_ms;
    committed_ = progress_.read;
    has_changes_ = false;
    return output_.commit(progress_);
  }

  /// The view's result then includes everything before the cause.
  result<void> stop_with(error why) {
    if (has_uncommitted()) MOLDAU_TRY(commit());
    return std::unexpected(std::move(why));
  }

  const definition& view_;
  dataflow& operators_;
  destination& output_;
  client::admin& admin_;
  const loop_options& options_;
  progress progress_;
  positions committed_;
  step_decoder decoder_;
  overwritten_records overwritten_;
  input_reader streams_;
  /// The topics that are only looked up.
  input_reader lookups_;
  std::optional<read_target> target_;
  std::set<std::string> truncated_topics_;
  /// The input views whose commits must be read as a whole.
  std::set<std::string> input_views_;
  /// Those whose last processed record may not end its commit, and the time since which there has been one.
  std::set<topic_partition> open_commits_;
  std::int64_t open_since_ms_ = 0;
  bool has_changes_ = false;
  std::uint64_t records_read_ = 0;
  std::int64_t next_commit_ms_ = 0;
  std::int64_t next_check_ms_ = 0;
};

}  // namespace

result<void> run_view_loop(const definition& view, progress start, dataflow& operators, destination& output,
                           client::admin& admin, const loop_options& options) {
  return view_loop(view, std::move(start), operators, output, admin, options).run();
}

}  // namespace moldau::views
