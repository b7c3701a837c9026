#include "moldau/streams/joins.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "streams/operators/join_lookups.hpp"
#include "streams/operators/join_sides.hpp"
#include "streams/operators/key_agreement.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/typed_rows.hpp"
#include "streams/state/saturated.hpp"
#include "streams/state/timed_store.hpp"
#include "streams/state/unmatched_records.hpp"
#include "streams/topology/derived_names.hpp"
#include "streams/topology/start_conditions.hpp"
#include "streams/topology/time_flow.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

/// What both sides of a join of two streams know.
struct stream_join {
  value_joiner how;
  join_kind kind = join_kind::inner;
  join_windows windows;
  serde_ptr key;
  serde_ptr left;
  serde_ptr right;
  std::string left_store;
  std::string right_store;
  /// Of records without a partner; empty for inner joins.
  std::string kept_store = {};
};

/// KStreamJoinWindow: a record is kept for its partners to come. It is joined first, so that a stream that is joined
/// with itself meets each record once.
class record_keeper final : public processor {
 public:
  record_keeper(serde_ptr key, serde_ptr value, std::string store)
      : key_(std::move(key)), value_(std::move(value)), store_(std::move(store)) {}

  void init() override { rows_ = &here().store<window_store>(store_); }
  void process(const untyped_record& in) override {
    forward(in);
    if (in.key == nullptr) return;
    rows_->put(*key_.write(in.key), in.timestamp_ms, value_.write(in.value), in.timestamp_ms);
  }

 private:
  value_writer key_;
  value_writer value_;
  std::string store_;
  window_store* rows_ = nullptr;
};

/// KStreamKStreamJoin, for the records of one side.
class joining_side final : public processor {
 public:
  joining_side(std::shared_ptr<const stream_join> join, join_side side)
      : join_(std::move(join)),
        side_(side),
        is_left_(side == join_side::left),
        back_ms_(is_left_ ? join_->windows.before_ms : join_->windows.after_ms),
        forward_ms_(is_left_ ? join_->windows.after_ms : join_->windows.before_ms),
        may_stay_alone_(join_->kind == join_kind::outer || (join_->kind == join_kind::left && is_left_)),
        key_(join_->key),
        value_(is_left_ ? join_->left : join_->right),
        partner_((is_left_ ? join_->right : join_->left)->make_value()),
        kept_key_(join_->key->make_value()),
        kept_left_(join_->left->make_value()),
        kept_right_(join_->right->make_value()),
        result_(join_->how.make_room()) {}

  void init() override {
    partners_ = &here().store<window_store>(is_left_ ? join_->right_store : join_->left_store);
    partners_time_ = &dynamic_cast<const timed_store&>(*partners_);
    node_ = &as_operator_context(here());
    counts_ = node_->counts_of_join();
    if (join_->kept_store.empty()) return;
    kept_ = &here().store<unmatched_records>(join_->kept_store);
    time_ms_ = find_operator_time(here(), join_->kept_store);
    seen_ms_ = &node_->time_seen_by(join_->kept_store);
    burst_ = &node_->burst_of(join_->kept_store);
    hold_ = node_->hold_for_results(join_->kept_store);
    if (hold_ != nullptr) move_time_to(-1);
    update_hold();
    if (is_left_) node_->on_watermark([this](std::int64_t seen_ms) { return follow_watermark(seen_ms); });
  }

  void process(const untyped_record& in) override {
    join_record(in);
    update_hold();
  }

 private:
  void join_record(const untyped_record& in) {
    if (kept_ != nullptr) move_time_to(std::min(in.timestamp_ms, see(in.timestamp_ms)));
    if (may_stay_alone_ && in.key == nullptr && in.value != nullptr) return forward_alone(in);
    if (in.key == nullptr || in.value == nullptr) return here().drop("its key or value is null");
    // Late records move no time, so they make none of the others due.
    if (hold_ != nullptr) {
      // Later windows wait for these results, so they must leave on time.
      while (follow_watermark(-1) && !burst_->is_paused()) {
      }
    } else if (kept_ != nullptr && in.timestamp_ms >= kept_->time_ms() &&
               kept_->may_be_due(add_saturated(forward_ms_, join_->windows.grace_ms))) {
      forward_closed(in, INT64_MAX);
    }

    const bytes_view key = *key_.write(in.key);
    const std::int64_t from_ms = std::max(std::int64_t{0}, add_saturated(in.timestamp_ms, -back_ms_));
    const std::int64_t to_ms = std::max(std::int64_t{0}, add_saturated(in.timestamp_ms, forward_ms_));
    if (from_ms < partners_time_->timed_contents().oldest_ms) {
      node_->drop_late("its join window has closed, so it may miss partners");
    }
    const join_side other = is_left_ ? join_side::right : join_side::left;
    bool is_alone = true;
    partners_->walk(key, from_ms, to_ms, [&](bytes_view, std::int64_t time_ms, bytes_view value, std::int64_t) {
      if (std::exchange(is_alone, false)) report_closed_partner(time_ms, in.timestamp_ms);
      if (kept_ != nullptr) {
        kept_->remove(other, time_ms, key, in.timestamp_ms);
        has_matched_first_ |= time_ms == kept_->first_ms();
      }
      read_stored(*partner_, value);
      untyped_record out = in;
      out.timestamp_ms = std::max(in.timestamp_ms, time_ms);
      out.value = join(in.key, in.value, partner_->get());
      forward(out);
      return true;
    });
    count_lookup(counts_, !is_alone);
    if (!is_alone || !may_stay_alone_) return;
    // Kafka Streams leaves the grace period out here, and so reports no partner while one may still come.
    if (add_saturated(to_ms, join_->windows.grace_ms) < kept_->time_ms()) return forward_alone(in);
    kept_->keep(side_, in.timestamp_ms, key, *value_.write(in.value), in.timestamp_ms);
  }

  /// The earliest partner may already have been sent without a match.
  void report_closed_partner(std::int64_t partner_ms, std::int64_t timestamp_ms) {
    const bool may_partner_stay_alone =
        join_->kind == join_kind::outer || (join_->kind == join_kind::left && !is_left_);
    const std::int64_t open_ms = add_saturated(back_ms_, join_->windows.grace_ms);
    if (may_partner_stay_alone && add_saturated(partner_ms, open_ms) < kept_->time_ms())
      node_->note_late(late_kind::late_partner, kept_->time_ms() - timestamp_ms);
  }

  void update_hold() {
    if (hold_ == nullptr) return;
    if (std::exchange(has_matched_first_, false)) kept_->find_first();
    const join_windows& windows = join_->windows;
    const std::int64_t wait_ms = add_saturated(std::max(windows.before_ms, windows.after_ms), windows.grace_ms);
    hold_->reset();
    if (kept_->first_ms() == INT64_MAX) return;
    *hold_ = std::clamp<std::int64_t>(add_saturated(*time_ms_, -wait_ms), 0, kept_->first_ms());
  }

  const void* join(const void* key, const void* value, const void* partner) {
    return join_->how.join(key, is_left_ ? value : partner, is_left_ ? partner : value, *result_);
  }

  void forward_alone(const untyped_record& in) {
    untyped_record out = in;
    out.value = join(in.key, in.value, nullptr);
    forward(out);
  }

  /// Returns how far the join's time may move.
  std::int64_t see(std::int64_t timestamp_ms) {
    *seen_ms_ = std::max(*seen_ms_, timestamp_ms);
    return std::min(*seen_ms_, node_->watermark_ms());
  }

  void move_time_to(std::int64_t now_ms) { kept_->see(*time_ms_ = std::max(*time_ms_, now_ms)); }

  bool follow_watermark(std::int64_t seen_ms) {
    const join_windows& windows = join_->windows;
    // Only the left records of a left join wait.
    const std::int64_t right_reach_ms = join_->kind == join_kind::outer ? windows.before_ms : windows.after_ms;
    const std::int64_t longest_ms = add_saturated(std::max(windows.after_ms, right_reach_ms), windows.grace_ms);
    const std::int64_t shortest_ms = add_saturated(std::min(windows.after_ms, right_reach_ms), windows.grace_ms);
    const std::int64_t target_ms = see(seen_ms);
    // This finds the records of an earlier run.
    move_time_to(-1);
    const std::int64_t due_ms =
        kept_->first_ms() == INT64_MAX ? target_ms : add_saturated(kept_->first_ms(), longest_ms);
    const std::int64_t step_ms = due_ms < target_ms ? due_ms + 1 : target_ms;
    move_time_to(step_ms);
    const std::int64_t last_ms = add_saturated(*time_ms_, -shortest_ms);
    if (kept_->first_ms() < last_ms || burst_->is_paused()) forward_closed({.timestamp_ms = *time_ms_}, last_ms);
    update_hold();
    return step_ms < target_ms || burst_->is_paused();
  }

  /// Sends the records up to `last_ms` that have waited for a partner in vain.
  void forward_closed(const untyped_record& in, std::int64_t last_ms) {
    const join_windows& windows = join_->windows;
    const bool is_done = kept_->take_closed(
        [&](join_side side, std::int64_t timestamp_ms) {
          const std::int64_t reach_ms = side == join_side::left ? windows.after_ms : windows.before_ms;
          return add_saturated(timestamp_ms, add_saturated(reach_ms, windows.grace_ms)) < kept_->time_ms();
        },
        [&](std::int64_t timestamp_ms) { return burst_->may_send(timestamp_ms); },
        [&](join_side side, std::int64_t timestamp_ms, bytes_view key, bytes_view value) {
          const bool left = side == join_side::left;
          any_value& room = left ? *kept_left_ : *kept_right_;
          const record_view bytes{.timestamp_ms = timestamp_ms, .key = key, .value = value};
          process_stored(as_operator_context(here()), {.store = join_->kept_store, .bytes = bytes}, [&] {
            read_stored(*kept_key_, key);
            read_stored(room, value);
            untyped_record out = in;
            out.key = kept_key_->get();
            out.timestamp_ms = timestamp_ms;
            out.value = join_->how.join(out.key, left ? room.get() : nullptr, left ? nullptr : room.get(), *result_);
            forward(out);
          });
        },
        in.timestamp_ms, last_ms);
    if (is_done) burst_->finish();
  }

  std::shared_ptr<const stream_join> join_;
  join_side side_;
  bool is_left_;
  std::int64_t back_ms_;
  std::int64_t forward_ms_;
  bool may_stay_alone_;
  value_writer key_;
  value_writer value_;
  std::unique_ptr<any_value> partner_;
  std::unique_ptr<any_value> kept_key_;
  std::unique_ptr<any_value> kept_left_;
  std::unique_ptr<any_value> kept_right_;
  std::unique_ptr<any_value> result_;
  window_store* partners_ = nullptr;
  unmatched_records* kept_ = nullptr;
  const timed_store* partners_time_ = nullptr;
  operator_context* node_ = nullptr;
  join_counts* counts_ = nullptr;
  /// Shared by both sides, as `kept_` is.
  std::int64_t* time_ms_ = nullptr;
  std::int64_t* seen_ms_ = nullptr;
  result_burst* burst_ = nullptr;
  std::optional<std::int64_t>* hold_ = nullptr;
  bool has_matched_first_ = false;
};

/// The names of a join's nodes and stores, in the order in which Kafka Streams counts them.
struct join_names {
  join_names(topology& in, join_kind kind, const join_options& options) {
    const bool left_alone = kind != join_kind::inner;
    const bool right_alone = kind == join_kind::outer;
    const std::string this_end = right_alone ? "-outer-this-join" : "-this-join";
    const std::string other_end = left_alone ? "-outer-other-join" : "-other-join";
    const auto name = [&](std::string_view prefix, std::string_view end) {
      return options.step.empty() ? in.next_name(prefix) : fmt::format("{}{}", options.step, end);
    };
    left_keeper = name("KSTREAM-WINDOWED-", "-this-windowed");
    right_keeper = name("KSTREAM-WINDOWED-", "-other-windowed");
    // These two count with names of their own too, for the stores use them.
    const std::string left_number = in.next_name(right_alone ? "KSTREAM-OUTERTHIS-" : "KSTREAM-JOINTHIS-");
    const std::string right_number = in.next_name(left_alone ? "KSTREAM-OUTEROTHER-" : "KSTREAM-JOINOTHER-");
    left = options.step.empty() ? left_number : options.step + this_end;
    right = options.step.empty() ? right_number : options.step + other_end;
    merge = name("KSTREAM-MERGE-", "-merge");
    left_store = (options.store.empty() ? left_number : options.store + this_end) + "-store";
    right_store = (options.store.empty() ? right_number : options.store + other_end) + "-store";
    left_store = derive_name(in.parts(), left_store, options.step, this_end + "-store");
    right_store = derive_name(in.parts(), right_store, options.step, other_end + "-store");
    if (!left_alone) return;
    const std::string number = left_number.substr(left_number.rfind('-'));
    const char* const kept_end = right_alone ? "-outer-shared-join-store" : "-left-shared-join-store";
    kept_store = options.store.empty() ? "KSTREAM-OUTERSHARED" + number + "-store" : options.store + kept_end;
    kept_store = derive_name(in.parts(), kept_store, options.step, kept_end);
  }

  std::string left_keeper;
  std::string right_keeper;
  std::string left;
  std::string right;
  std::string merge;
  std::string left_store;
  std::string right_store;
  std::string kept_store;
};

}  // namespace

flow_position join_streams(const flow_position& left, const flow_position& right, value_joiner how, join_kind kind,
                           const join_windows& given, const join_options& options) {
  topology& in = *left.in;
  if (left.in != right.in) in.add_mistake("a join needs streams of one builder");
  const serde_ptr common = common_key_serde({left, right});
  const auto gather = [&](const flow_position& side, const std::string& ending) {
    if (!side.key_changed) return side;
    const std::string usual = options.step.empty() ? side.node : options.step + ending;
    return gather_for_join(side, derive_name(in.parts(), usual, options.store, "-join" + ending), common);
  };
  const flow_position from_left = gather(left, "-left");
  const flow_position from_right = gather(right, "-right");
  copartition(in, from_left.node, from_right.node);
  const join_names names(in, kind, options);
  join_windows windows = given;
  windows.grace_ms = settle_grace(in.parts(), names.left_store, given.grace_ms);
  const std::int64_t width_ms = add_saturated(windows.before_ms, windows.after_ms);
  if (width_ms < 0 || windows.grace_ms < 0) {
    in.add_mistake(fmt::format("a join from {} ms before to {} ms after with a grace of {} ms: nothing can match",
                               windows.before_ms, windows.after_ms, windows.grace_ms));
  }

  const std::int64_t retention_ms = add_saturated(width_ms, windows.grace_ms);
  // One bound may be negative, and results of earlier steps may come late.
  const std::int64_t input_delay_ms =
      std::max(result_delay_before(in.parts(), from_left.node), result_delay_before(in.parts(), from_right.node));
  const std::int64_t open_ms =
      add_saturated(std::max({width_ms, windows.before_ms, windows.after_ms}), windows.grace_ms);
  for (const std::string& name : {names.left_store, names.right_store}) {
    store_spec store = make_window_store(name, retention_ms, true);
    // A join window includes both its ends. The changelog's retention has a day to spare.
    store.make = make_window_store(name, add_saturated(open_ms, add_saturated(input_delay_ms, 1)), true).make;
    in.add_store(std::move(store));
  }
  if (!names.kept_store.empty()) in.add_store(make_unmatched_records(names.kept_store));
  const auto join = std::make_shared<const stream_join>(stream_join{.how = std::move(how),
                                                                    .kind = kind,
                                                                    .windows = windows,
                                                                    .key = left.key,
                                                                    .left = left.value,
                                                                    .right = right.value,
                                                                    .left_store = names.left_store,
                                                                    .right_store = names.right_store,
                                                                    .kept_store = names.kept_store});
  const auto keep = [&](const std::string& node, const flow_position& from, const serde_ptr& value,
                        const std::string& store) {
    in.add_processor(
        node,
        check_key_bytes([key = join->key, value, store] { return std::make_unique<record_keeper>(key, value, store); },
                        {from_left, from_right}),
        {from.node}, {store});
  };
  keep(names.left_keeper, from_left, join->left, names.left_store);
  keep(names.right_keeper, from_right, join->right, names.right_store);
  const auto add_side = [&](const std::string& node, const std::string& parent, const std::string& partners,
                            join_side side) {
    std::vector<std::string> stores{partners};
    if (!names.kept_store.empty()) stores.push_back(names.kept_store);
    in.add_processor(node, [join, side] { return std::make_unique<joining_side>(join, side); }, {parent}, stores);
  };
  add_side(names.left, names.left_keeper, names.right_store, join_side::left);
  add_side(names.right, names.right_keeper, names.left_store, join_side::right);
  share_watermark(in.parts(), {names.left, names.right});
  in.add_processor(names.merge,
                   detail::supply([](const untyped_record& record, context& here) { here.forward(record); }),
                   {names.left, names.right});
  if (const auto added = in.parts().nodes.find(names.merge); added != in.parts().nodes.end()) {
    added->second.closes_windows = true;
    if (kind != join_kind::inner) added->second.result_delay_ms = add_saturated(open_ms, 1);
  }
  if (kind != join_kind::inner) want_null_keys(in, names.merge);
  return {.in = left.in, .node = names.merge, .key = left.key};
}

}  // namespace moldau::streams
