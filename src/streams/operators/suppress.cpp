#include "moldau/streams/suppress.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <limits>

#include "moldau/streams/windows.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/typed_rows.hpp"
#include "streams/operators/windowed_tables.hpp"
#include "streams/state/held_changes.hpp"
#include "streams/state/saturated.hpp"
#include "streams/topology/derived_names.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

/// What a suppressing node is told.
struct suppression_rule {
  std::int64_t wait_ms = 0;
  /// None: the record's own time counts.
  std::function<std::int64_t(const void* key)> end_of;
  std::optional<std::int64_t> max_records;
  std::optional<std::int64_t> max_bytes;
  serde_ptr key;
  serde_ptr value;
  std::string store;
  /// As `node_spec::result_delay_ms`.
  std::int64_t delay_ms = 0;
};

/// KTableSuppress: each key's last change waits until its time is over.
class change_holder final : public processor {
 public:
  explicit change_holder(std::shared_ptr<const suppression_rule> rule)
      : rule_(std::move(rule)),
        key_bytes_(rule_->key),
        value_bytes_(rule_->value),
        old_value_bytes_(rule_->value),
        key_(rule_->key->make_value()),
        value_(rule_->value->make_value()),
        old_value_(rule_->value->make_value()) {}

  void init() override {
    held_ = &here().store<held_changes>(rule_->store);
    time_ms_ = find_operator_time(here(), rule_->store);
    node_ = &as_operator_context(here());
    seen_ms_ = &node_->time_seen_by(rule_->store);
    burst_ = &node_->burst_of(rule_->store);
    hold_ = node_->hold_for_results(rule_->store);
    update_hold();
    node_->on_watermark([this](std::int64_t seen_ms) {
      const std::int64_t target_ms = see(seen_ms);
      const std::int64_t due_ms = held_->is_empty() ? target_ms : add_saturated(held_->first_due_ms(), rule_->wait_ms);
      forward_due(std::min(due_ms, target_ms));
      return due_ms < target_ms || burst_->is_paused();
    });
    if (hold_ != nullptr && !rule_->end_of)
      here().schedule(std::chrono::seconds(1), time_kind::wall_clock,
                      [this](std::int64_t ms) { end_limit_if_quiet(ms); });
  }

  void process(const untyped_record& in) override {
    held_->hold(rule_->end_of ? rule_->end_of(in.key) : in.timestamp_ms, *key_bytes_.write(in.key),
                value_bytes_.write(in.value), old_value_bytes_.write(in.old_value), in, here().origin());
    quiet_since_ms_.reset();
    forward_due(see(in.timestamp_ms));
    while (is_full()) {
      if (rule_->end_of && !is_first_due()) {
        return here().fail(
            {errc::out_of_memory,
             fmt::format("{} holds more than it may, and none of its windows has closed", rule_->store)});
      }
      forward_first();
    }
  }

 private:
  /// With watermarks. The stream's time stands still without input, but a change isn't final, so it needn't wait for
  /// more.
  void end_limit_if_quiet(std::int64_t now_ms) {
    constexpr std::int64_t quiet_min_ms = 10'000;
    if (!quiet_since_ms_) quiet_since_ms_ = now_ms;
    if (now_ms - *quiet_since_ms_ < std::max(rule_->wait_ms, quiet_min_ms)) return;
    if (!held_->is_empty()) forward_due(add_saturated(*seen_ms_, rule_->wait_ms));
  }

  /// Returns how far the node's time may move.
  std::int64_t see(std::int64_t timestamp_ms) {
    *seen_ms_ = std::max(*seen_ms_, timestamp_ms);
    return std::min(*seen_ms_, node_->watermark_ms());
  }

  void forward_due(std::int64_t now_ms) {
    *time_ms_ = std::max(*time_ms_, now_ms);
    const std::int64_t window_ms = rule_->delay_ms - rule_->wait_ms;
    while (is_first_due() && burst_->may_send(add_saturated(held_->first_due_ms(), -window_ms))) forward_first();
    if (!is_first_due()) burst_->finish();
    update_hold();
  }

  [[nodiscard]] bool is_first_due() const {
    return !held_->is_empty() && held_->first_due_ms() <= *time_ms_ - rule_->wait_ms;
  }

  void update_hold() {
    if (hold_ == nullptr) return;
    hold_->reset();
    if (!held_->is_empty()) *hold_ = std::max<std::int64_t>(add_saturated(*time_ms_, -rule_->delay_ms), 0);
  }

  [[nodiscard]] bool is_full() const {
    return (rule_->max_records && held_->count() > *rule_->max_records) ||
           (rule_->max_bytes && held_->size_bytes() > *rule_->max_bytes);
  }

  void forward_first() {
    const held_change first = held_->take_first();
    const auto view = [](const std::optional<std::string>& bytes) {
      return bytes ? std::optional(as_bytes(*bytes)) : std::nullopt;
    };
    // A window that was deleted before it closed never comes out.
    if (!first.value && rule_->end_of) return;
    std::vector<header_view> headers;
    for (const auto& [name, value] : first.headers) headers.push_back({name, view(value)});
    const record_view bytes{
        .timestamp_ms = first.timestamp_ms, .key = as_bytes(first.key), .value = view(first.value), .headers = headers};
    process_stored(as_operator_context(here()), {.store = rule_->store, .bytes = bytes}, [&] {
      read_stored(*key_, as_bytes(first.key));
      read_stored(*value_, view(first.value));
      // Later steps never saw the rows in between.
      read_stored(*old_value_, view(first.prior_value));
      forward({.key = key_->get(),
               .value = value_->get(),
               .old_value = old_value_->get(),
               .timestamp_ms = first.timestamp_ms,
               .headers = headers});
    });
  }

  std::shared_ptr<const suppression_rule> rule_;
  value_writer key_bytes_;
  value_writer value_bytes_;
  value_writer old_value_bytes_;
  std::unique_ptr<any_value> key_;
  std::unique_ptr<any_value> value_;
  std::unique_ptr<any_value> old_value_;
  held_changes* held_ = nullptr;
  operator_context* node_ = nullptr;
  std::int64_t* time_ms_ = nullptr;
  std::int64_t* seen_ms_ = nullptr;
  result_burst* burst_ = nullptr;
  std::optional<std::int64_t>* hold_ = nullptr;
  /// By the wall clock.
  std::optional<std::int64_t> quiet_since_ms_;
};

/// As others see the table: a row whose change is held back is still the one before it.
class suppressed_reader final : public row_reader {
 public:
  suppressed_reader(std::unique_ptr<row_reader> from, held_changes& held, serde_ptr key)
      : from_(std::move(from)), held_(held), key_(std::move(key)) {}
  bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) override {
    const held_change* held = held_.find(*key_.write(key));
    if (held == nullptr) return from_->get(key, into, timestamp_ms);
    timestamp_ms = -1;
    read_stored(into, held->prior_value ? std::optional(as_bytes(*held->prior_value)) : std::nullopt);
    return into.get() != nullptr;
  }

 private:
  std::unique_ptr<row_reader> from_;
  held_changes& held_;
  value_writer key_;
};

class suppressed_table final : public table_rows {
 public:
  suppressed_table(std::shared_ptr<table_rows> from, std::string store, serde_ptr key)
      : from_(std::move(from)), store_(std::move(store)), key_(std::move(key)) {}

  bool send_old_values(bool at_any_cost) override { return from_->send_old_values(at_any_cost); }
  std::vector<std::string> stores() override {
    std::vector<std::string> out = from_->stores();
    out.push_back(store_);
    return out;
  }
  [[nodiscard]] std::unique_ptr<row_reader> read_from(context& node) const override {
    return std::make_unique<suppressed_reader>(from_->read_from(node), node.store<held_changes>(store_), key_);
  }
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override { return from_->make_value(); }

 private:
  std::shared_ptr<table_rows> from_;
  std::string store_;
  serde_ptr key_;
};

/// The first store of the node, or of the nearest one before it. Empty if a source or a merge comes first.
std::string find_store_before(const topology_parts& parts, const std::string& name) {
  const auto node = parts.nodes.find(name);
  if (node == parts.nodes.end()) return {};
  if (!node->second.stores.empty()) return node->second.stores.front();
  return node->second.parents.size() == 1 ? find_store_before(parts, node->second.parents.front()) : "";
}

}  // namespace

table_position suppress_changes(const table_position& from, const suppression& until,
                                std::function<std::int64_t(const void* key)> end_of, std::string name) {
  topology& in = *from.at.in;
  const bool is_named = !name.empty();
  flow_position at = from.at;
  at.node = is_named ? std::move(name) : in.next_name("KTABLE-SUPPRESS-");
  const std::string table_store = find_store_before(in.parts(), from.at.node);
  const std::string store =
      derive_name(in.parts(), is_named ? at.node + "-store" : in.next_name("KTABLE-SUPPRESS-STATE-STORE-"), table_store,
                  "-suppressed");
  if (!table_store.empty()) in.parts().stores_with_held_results.insert(table_store);
  std::optional<std::int64_t> grace_ms;
  std::int64_t size_ms = 0;
  for (const window_origin* windows : windows_above(in.parts(), from.at.node)) {
    grace_ms = std::max(grace_ms.value_or(0), windows->wait_ms);
    if (windows->size_ms != unlimited_windows::size_ms) size_ms = std::max(size_ms, windows->size_ms);
    *windows->has_final_sessions |= !until.wait_ms;
  }
  if (!until.wait_ms && (!end_of || !grace_ms)) {
    in.add_mistake(fmt::format("{} waits until windows close, but no step before it makes windows", at.node));
  }
  if (!until.wait_ms && grace_ms == std::numeric_limits<std::int64_t>::max()) {
    in.add_mistake(fmt::format("{} waits until windows close, but unlimited windows never do", at.node));
  }
  if (from.rows->history_ms()) {
    in.add_mistake(fmt::format("{} can't suppress a versioned table, whose versions it would lose", at.node));
  }
  in.add_store(make_held_changes(store));
  const auto rule = std::make_shared<const suppression_rule>(
      suppression_rule{.wait_ms = until.wait_ms.value_or(grace_ms.value_or(0)),
                       .end_of = until.wait_ms ? nullptr : std::move(end_of),
                       .max_records = until.max_records,
                       .max_bytes = until.max_bytes,
                       .key = at.key,
                       .value = at.value,
                       .store = store,
                       .delay_ms = add_saturated(until.wait_ms.value_or(grace_ms.value_or(0)), size_ms)});
  from.rows->send_old_values(true);
  in.add_processor(at.node, [rule] { return std::make_unique<change_holder>(rule); }, {from.at.node}, {store});
  if (const auto added = in.parts().nodes.find(at.node); added != in.parts().nodes.end()) {
    added->second.suppression_store = store;
    added->second.closes_windows = true;
    added->second.result_delay_ms = rule->delay_ms;
  }
  plan_time_order(in);
  return {.at = at, .rows = std::make_shared<suppressed_table>(from.rows, store, at.key)};
}

}  // namespace moldau::streams
