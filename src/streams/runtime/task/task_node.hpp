#pragma once

#include <vector>

#include "streams/runtime/task/context_reader.hpp"
#include "streams/runtime/task/record_cache.hpp"
#include "streams/runtime/task/task.hpp"
#include "streams/runtime/task/written_time.hpp"
#include "streams/topology/serde_topics.hpp"
#include "streams/topology/text_key_serde.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {

/// A node at work, and what its processor sees of the task.
class task_node : public operator_context {
 public:
  task_node(task& of, const node_spec& spec)
      : task_(of), spec_(spec), watermark_(of.watermarks_.of(spec.name)), position_(of.nodes_.size()) {}

  /// Takes a record from a parent.
  virtual void receive(const untyped_record& in) = 0;
  void start_once();
  void add_child(task_node& child) { children_.push_back(&child); }
  [[nodiscard]] const node_spec& spec() const { return spec_; }
  /// From now on, forwarded updates wait in a record cache.
  void cache_results(record_cache_budget& budget) { cache_ = std::make_unique<record_cache>(*spec_.results, budget); }
  void flush_cache();
  [[nodiscard]] bool has_cached_results() const { return cache_ && !cache_->is_empty(); }

  void forward(const untyped_record& out) override {
    if (cache_) return put_in_cache(out);
    for (task_node* child : children_) hand_over(*child, out);
  }
  void forward_to(std::size_t child, const untyped_record& out) override { hand_over(*children_.at(child), out); }
  state_store& find_store(std::string_view name) final;
  [[nodiscard]] operator_time& time_of_operator(std::string_view store) final;
  [[nodiscard]] std::int64_t& time_seen_by(std::string_view store) final;
  [[nodiscard]] bool may_be_replayed() const final { return task_.record_ != nullptr && task_.may_be_replayed_; }
  [[nodiscard]] bool is_replaying() const final { return task_.around_.is_replaying(); }
  [[nodiscard]] bool has_sibling_tasks() const final { return task_.around_.has_sibling_tasks(); }
  const stored_record* set_stored_record(const stored_record* record) final {
    task_.around_.output().set_stored_record(record);
    return std::exchange(task_.stored_, record);
  }
  [[nodiscard]] std::int64_t watermark_ms() const final { return watermark_.limit_ms(); }
  void on_watermark(std::function<bool(std::int64_t seen_ms)> listener) final {
    task_.watermark_listeners_.push_back({&watermark_, std::move(listener)});
  }
  void hold_records(std::optional<std::int64_t> earliest_ms) final;
  [[nodiscard]] std::optional<std::int64_t>* hold_for_results(std::string_view store) final;
  [[nodiscard]] result_burst& burst_of(std::string_view store) final;
  [[nodiscard]] group_emptiness& emptiness_of(std::string_view store) final {
    return task_.emptiness_[std::string(store)];
  }
  [[nodiscard]] join_counts* counts_of_join() final { return task_.around_.counts_of_join(spec_.name); }
  void on_stop(std::function<void()> release) final { task_.stop_listeners_.push_back({&spec_, std::move(release)}); }
  [[nodiscard]] std::int64_t timestamp_for_wall_clock(std::int64_t now_ms) final;
  void drop_late(std::string_view why) final;
  [[nodiscard]] std::int64_t first_start_ms() const final { return task_.first_start_ms_; }
  void note_late(late_kind kind, std::int64_t lateness_ms) final;
  void note_later_row(std::int64_t lead_ms) final;
  void note_later_aggregate(std::int64_t lead_ms) final;
  [[nodiscard]] bool reports_later_aggregates() const final;
  void call_after_record(std::function<void()> work) final { task_.deferred_.emplace(position_, std::move(work)); }
  void report_exception() final;
  [[nodiscard]] bool is_exception_skippable() const final { return task_.may_skip_exception(failed_step::process); }
  [[nodiscard]] std::int64_t stream_time_ms() const override { return task_.stream_time_ms_; }
  [[nodiscard]] std::int64_t wall_clock_ms() const final { return task_.around_.wall_clock_ms(); }
  [[nodiscard]] record_origin origin() const final;
  std::shared_ptr<punctuation> schedule(std::chrono::milliseconds every, time_kind clock,
                                        std::function<void(std::int64_t now_ms)> what) override;
  void request_commit() final { task_.commit_requested_ = true; }
  void drop(std::string_view why) final { task_.around_.count_dropped(spec_.name, why); }
  void fail(error why) final { task_.fail(std::move(why)); }

 protected:
  virtual void start() {}
  void refuse(failed_step at, std::string_view why, errc code = errc::invalid_record) {
    task_.refuse(at, spec_.name, why, code);
  }
  void refuse_exception(failed_step at, std::string_view prefix = {}) {
    task_.refuse_exception(at, spec_.name, prefix);
  }

  task& task_;
  const node_spec& spec_;
  node_watermark& watermark_;
  std::vector<task_node*> children_;

 private:
  void hand_over(task_node& child, const untyped_record& out) {
    if (task_.failure_) return;
    // A processor may forward in its `init`.
    if (!child.has_started_) [[unlikely]] {
      child.start_once();
      if (task_.failure_) return;
    }
    child.receive(out);
  }

  void put_in_cache(const untyped_record& out);
  void forward_oldest_cached();

  /// In the task's list of nodes.
  std::size_t position_;
  bool has_started_ = false;
  /// As `hold_records`.
  std::optional<std::int64_t> held_from_ms_;
  /// Empty until it is needed.
  std::optional<bool> feeds_event_time_windows_;
  std::unique_ptr<record_cache> cache_;
};

class task::source_node final : public task_node {
 public:
  source_node(task& of, const node_spec& spec);
  void receive(const untyped_record&) override {}
  /// Reads key and value, and hands them on.
  void take(const record_view& record, std::int64_t timestamp_ms);
  /// Whether the serdes accept key and value.
  [[nodiscard]] bool is_readable(const record_view& record);
  /// As `task::rewrite_key`.
  [[nodiscard]] bytes_view rewrite_key(bytes_view key);

 private:
  bool read(any_value& into, std::optional<bytes_view> from, const char* what);
  /// Reads the new and the old row of a regrouped table. Returns whether there is anything to forward.
  bool read_rows(bytes_view from);

  std::unique_ptr<any_value> key_;
  std::unique_ptr<any_value> value_;
  std::unique_ptr<any_value> old_value_;
  std::vector<std::byte> rewritten_key_;
  std::unique_ptr<context_reader> context_reader_ = context_reader::make(task_.parts_, spec_.source);
  const bool is_internal_ = !spec_.source.topics.empty() && task_.parts_.is_internal(spec_.source.topics.front());
  const text_key_serde* const text_keys_ =
      is_internal_ ? find_text_keys(task_.parts_, spec_.source.topics.front(), spec_.source.key) : nullptr;
};

class task::processor_node : public task_node {
 public:
  processor_node(task& of, const node_spec& spec) : task_node(of, spec), processor_(spec.make()) {
    if (!processor_) throw record_refused("the supplier of " + spec.name + " returned no processor");
    processor_->attach(*this);
  }
  void start() override { processor_->init(); }
  void receive(const untyped_record& in) override;

 private:
  std::unique_ptr<processor> processor_;
};

class task::sink_node final : public task_node {
 public:
  sink_node(task& of, const node_spec& spec)
      : task_node(of, spec),
        topic_(of.around_.topic_in_cluster(spec.sink.topic)),
        topic_of_(spec.sink.topic_of),
        written_ms_(of.written_times_ms_.try_emplace(spec.sink.topic, -1).first->second) {}
  void receive(const untyped_record& in) override;

 private:
  /// Null stays null.
  result<std::optional<bytes_view>> write(const serde_ptr& with, const void* value, std::vector<std::byte>& into);
  /// Whether it writes one of `topology_parts::input_copies`, whose reader understands the input's own bytes.
  [[nodiscard]] bool can_copy_values() const;
  void add_header(client::outgoing_record& to, header_view header);
  void add_written_time(client::outgoing_record& to);
  result<void> send(const untyped_record& in);
  /// After a failure to send a regrouped table's update: if its old row is to blame, sends the rest and returns true.
  bool send_without_skipped_row(const untyped_record& in);
  /// After the error handler has had such an update: if its new row is to blame, takes back the old one.
  void take_back_old_row(const untyped_record& in);
  /// Whether the serde refuses the row, and the error handler may skip that.
  [[nodiscard]] bool is_unwritable(const void* row);
  result<void> choose_topic(const untyped_record& in);
  [[nodiscard]] std::string error_prefix() const;

  /// With `topic_of_`: the current record's, or empty until it is chosen.
  std::string topic_;
  /// The task's own copy, for it may have state.
  std::function<std::string(const untyped_record&, const record_origin&)> topic_of_;
  std::int64_t& written_ms_;
  std::vector<std::byte> partition_key_;
  std::vector<std::byte> key_;
  std::vector<std::byte> value_;
  std::vector<std::byte> old_value_;
  std::vector<std::byte> change_;
  const bool has_context_ =
      as_context_serde(spec_.sink.key) != nullptr || as_context_serde(spec_.sink.value) != nullptr;
  const bool is_internal_ = task_.parts_.is_internal(spec_.sink.topic);
  const bool copies_values_ = can_copy_values();
  const text_key_serde* const text_keys_ = find_text_keys(task_.parts_, spec_.sink.topic, spec_.sink.key);
  const bool passes_written_time_ = passes_written_time(task_.parts_, spec_);
  const bool follows_processor_ = std::ranges::any_of(ancestors_of(task_.parts_, spec_), &node_spec::is_user_processor);
  std::vector<header_view> headers_;
  std::vector<std::byte> written_time_;
  /// The time and the header of the last record.
  std::int64_t last_time_ms_ = -1;
  written_order last_written_;
};

/// A punctuation of a node.
struct task::timer final : punctuation {
  std::string node;
  time_kind clock = time_kind::stream;
  std::int64_t every_ms = 0;
  std::int64_t next_ms = 0;
  std::function<void(std::int64_t)> what;
  bool is_cancelled = false;
  /// As `task::punctuate` describes.
  bool waits_for_input = false;
  /// It sends a table's changes, for which a foreign-key join needs the partition.
  bool has_partition = false;

  void cancel() override { is_cancelled = true; }
};

}  // namespace moldau::streams
