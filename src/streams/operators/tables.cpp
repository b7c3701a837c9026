#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "moldau/streams/calls.hpp"
#include "moldau/streams/steps.hpp"
#include "streams/operators/producer_jitter.hpp"
#include "streams/operators/skipped_rows.hpp"
#include "streams/operators/table_state.hpp"
#include "streams/state/deletion_times.hpp"
#include "streams/state/read_only_store.hpp"
#include "streams/state/replaced_rows.hpp"
#include "streams/topology/derived_names.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

/// If it finds no row, `get_as_of` gives the time of the row's deletion, as far as the store knows it.
class stored_reader final : public row_reader {
 public:
  stored_reader(key_value_store& in, const serde_ptr& key, serde_ptr value, const operator_context& node)
      : in_(in), rows_(in, key, std::move(value)), key_(key), node_(node) {
    if (const auto* global = dynamic_cast<const read_only_store*>(&in)) watched_global_ = global->watched_table();
  }
  bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) override {
    return rows_.get(key, into, timestamp_ms);
  }
  bool get_as_of(const void* key, std::int64_t time_ms, any_value& into, std::int64_t& timestamp_ms) override {
    const bool is_found = rows_.get_as_of(key, time_ms, into, timestamp_ms);
    if (lookups_ != nullptr && lookups_->is_watched()) note_lookup(*key_.write(key), time_ms, is_found);
    if (watched_global_ != nullptr) watched_global_->note_shared_lookup(*key_.write(key), time_ms, is_found);
    if (deletions_ == nullptr) return is_found;
    if (!is_found) {
      timestamp_ms = deletions_->deletion_ms(*key_.write(key));
    } else if (timestamp_ms <= node_.first_start_ms() && deletions_->has_only_first_rows()) {
      // As in a table that is loaded first, these rows are valid for all earlier records.
      timestamp_ms = std::min(timestamp_ms, time_ms);
    }
    return is_found;
  }

 private:
  void note_lookup(bytes_view key, std::int64_t time_ms, bool is_found) {
    // The join itself reports the later row of a table without versions.
    const bool has_newest = deletions_ == nullptr && (!is_found || lookups_->has_gap()) && in_.get(key, newest_);
    lookups_->note_lookup(key, time_ms, is_found, has_newest ? newest_.timestamp_ms : -1);
  }

  key_value_store& in_;
  typed_rows rows_;
  value_writer key_;
  const operator_context& node_;
  const deletion_times* deletions_ = dynamic_cast<const deletion_times*>(&in_);
  row_lookups* lookups_ = dynamic_cast<row_lookups*>(&in_);
  table_with_deletions* watched_global_ = nullptr;
  stored_value newest_;
};

class leading_reader final : public row_reader {
 public:
  leading_reader(leading_table& table, const serde_ptr& key, serde_ptr value)
      : table_(table), key_(key), newest_(table, key, std::move(value)) {}
  bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) override {
    return newest_.get(key, into, timestamp_ms);
  }
  bool get_as_of(const void* key, std::int64_t time_ms, any_value& into, std::int64_t& timestamp_ms) override {
    if (!table_.get_as_of(*key_.write(key), time_ms, row_)) {
      into.assign(nullptr);
      return false;
    }
    read_stored(into, row_.bytes);
    timestamp_ms = row_.timestamp_ms;
    return true;
  }

 private:
  leading_table& table_;
  value_writer key_;
  typed_rows newest_;
  stored_value row_;
};

/// The stored row that an update replaces, or null. If the error handler skipped the update because that row can't be
/// read, the row would stay and fail every later update too.
const void* read_replaced_row(typed_rows& rows, const void* key, any_value& into, context& node) {
  std::int64_t stored_ms = -1;
  try {
    return rows.get(key, into, stored_ms) ? into.get() : nullptr;
  } catch (...) {
    if (!as_operator_context(node).is_exception_skippable()) throw;
    node.drop("it is a stored row that can't be read, and an update replaces it");
    return nullptr;
  }
}

/// KTableSource: each record replaces its key's row, also if it is older, unless the table is versioned.
class table_updater final : public processor {
 public:
  table_updater(serde_ptr key, serde_ptr value, const table_state& state)
      : key_(std::move(key)), value_(std::move(value)), state_(state) {}

  void init() override {
    if (state_.store.empty()) return;
    rows_ = std::make_unique<typed_rows>(here().store<key_value_store>(state_.store), key_, value_);
    old_ = value_->make_value();
    auto& store = here().store<key_value_store>(state_.store);
    if (dynamic_cast<versioned_store*>(&store) == nullptr) unversioned_ = &store;
    highest_ms_ = here().stream_time_ms();
  }

  void process(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    untyped_record out = in;
    if (unversioned_ != nullptr) check_order(in);
    if (rows_) {
      if (state_.sends_old_values) out.old_value = read_replaced_row(*rows_, in.key, *old_, here());
      if (!rows_->apply(out, here())) return;
    }
    forward(out);
  }

 private:
  void check_order(const untyped_record& in) {
    highest_ms_ = std::max(highest_ms_, in.timestamp_ms);
    if (highest_ms_ - in.timestamp_ms <= producer_jitter_ms || !unversioned_->get(*key_bytes_.write(in.key), row_))
      return;
    if (row_.timestamp_ms > in.timestamp_ms)
      as_operator_context(here()).note_later_aggregate(row_.timestamp_ms - in.timestamp_ms);
  }

  serde_ptr key_;
  serde_ptr value_;
  table_state state_;
  std::unique_ptr<any_value> old_;
  std::unique_ptr<typed_rows> rows_;
  /// Null if the table has no store, or a history.
  key_value_store* unversioned_ = nullptr;
  value_writer key_bytes_{key_};
  stored_value row_;
  std::int64_t highest_ms_ = -1;
};

using room_maker = std::function<std::unique_ptr<any_value>()>;

/// When a node leaves out the tombstone of a row that it didn't have before either.
enum class absent_rows : std::uint8_t {
  forwarded,
  skipped,
  /// Behind a join of tables, an earlier run may have sent a row that the replay never sees.
  skipped_unless_replaying,
};

/// KTableFilter and KTableMapValues.
class row_changer final : public processor {
 public:
  row_changer(row_function what, const room_maker& make_room, serde_ptr key, serde_ptr value, absent_rows absent,
              const table_state& state)
      : what_(std::move(what)),
        key_(std::move(key)),
        value_(std::move(value)),
        absent_(absent),
        state_(state),
        new_(make_room()),
        old_(make_room()) {}

  void init() override {
    node_ = &as_operator_context(here());
    if (state_.store.empty()) return;
    rows_ = std::make_unique<typed_rows>(here().store<key_value_store>(state_.store), key_, value_);
    stored_ = value_->make_value();
  }

  void process(const untyped_record& in) override {
    untyped_record out = in;
    try {
      out.value = in.value == nullptr ? nullptr : what_(in.key, in.value, *new_);
    } catch (...) {
      // A store of its own keeps the row before.
      if (rows_ || !state_.deletes_skipped_rows) throw;
      node_->report_exception();
      out.value = nullptr;
    }
    bool is_old_row_known = true;
    out.old_value = old_row(in, is_old_row_known);
    if (out.value == nullptr && out.old_value == nullptr && is_old_row_known && skips_absent_rows()) return;
    if (rows_ && !rows_->apply(out, here())) return;
    if (!state_.sends_old_values) out.old_value = nullptr;
    forward(out);
  }

 private:
  const void* old_row(const untyped_record& in, bool& is_known) {
    if (rows_) return read_replaced_row(*rows_, in.key, *stored_, here());
    if (!state_.sends_old_values || in.old_value == nullptr) return nullptr;
    // Unless a skipped row has deleted the row before it, that one may still be out.
    is_known = state_.deletes_skipped_rows;
    return unless_skipped(*node_, [&] {
      const void* const row = what_(in.key, in.old_value, *old_);
      is_known = true;
      return row;
    });
  }

  [[nodiscard]] bool skips_absent_rows() const {
    if (absent_ == absent_rows::forwarded || !state_.sends_old_values) return false;
    return absent_ == absent_rows::skipped || !node_->is_replaying();
  }

  row_function what_;
  serde_ptr key_;
  serde_ptr value_;
  absent_rows absent_;
  table_state state_;
  operator_context* node_ = nullptr;
  std::unique_ptr<any_value> new_;
  std::unique_ptr<any_value> old_;
  std::unique_ptr<any_value> stored_;
  std::unique_ptr<typed_rows> rows_;
};

/// Rows that nobody keeps: each is made from the table's before when it is read.
class changed_reader final : public row_reader {
 public:
  changed_reader(std::unique_ptr<row_reader> from, std::unique_ptr<any_value> before, std::unique_ptr<any_value> room,
                 row_function what, const operator_context& node)
      : from_(std::move(from)),
        before_(std::move(before)),
        room_(std::move(room)),
        what_(std::move(what)),
        node_(node) {}
  bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) override {
    return change_if(from_->get(key, *before_, timestamp_ms), key, into);
  }
  bool get_as_of(const void* key, std::int64_t time_ms, any_value& into, std::int64_t& timestamp_ms) override {
    return change_if(from_->get_as_of(key, time_ms, *before_, timestamp_ms), key, into);
  }

 private:
  bool change_if(bool is_found, const void* key, any_value& into) {
    into.assign(is_found ? unless_skipped(node_, [&] { return what_(key, before_->get(), *room_); }) : nullptr);
    return into.get() != nullptr;
  }

  std::unique_ptr<row_reader> from_;
  std::unique_ptr<any_value> before_;
  std::unique_ptr<any_value> room_;
  row_function what_;
  const operator_context& node_;
};

class changed_table final : public table_rows {
 public:
  changed_table(std::shared_ptr<table_rows> from, std::shared_ptr<table_state> state, row_function what,
                room_maker make_room)
      : from_(std::move(from)), state_(std::move(state)), what_(std::move(what)), make_room_(std::move(make_room)) {}

  bool send_old_values(bool at_any_cost) override {
    if (from_->send_old_values(at_any_cost)) state_->sends_old_values = true;
    state_->deletes_skipped_rows |= state_->sends_old_values;
    return state_->sends_old_values;
  }
  std::vector<std::string> stores() override {
    state_->deletes_skipped_rows = true;
    return from_->stores();
  }
  [[nodiscard]] std::unique_ptr<row_reader> read_from(context& node) const override {
    return std::make_unique<changed_reader>(from_->read_from(node), from_->make_value(), make_room_(), what_,
                                            as_operator_context(node));
  }
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override { return make_room_(); }
  [[nodiscard]] std::optional<std::int64_t> history_ms() const override { return from_->history_ms(); }

 private:
  std::shared_ptr<table_rows> from_;
  std::shared_ptr<table_state> state_;
  row_function what_;
  room_maker make_room_;
};

bool follows_table_join(const topology_parts& parts, const std::string& node, std::set<std::string>& seen) {
  const auto found = parts.nodes.find(node);
  if (found == parts.nodes.end() || !seen.insert(node).second) return false;
  return found->second.joins_tables || std::ranges::any_of(found->second.parents, [&](const std::string& parent) {
           return follows_table_join(parts, parent, seen);
         });
}

absent_rows absent_rows_of_filter(const table_position& from) {
  // In a versioned table each tombstone is a version, which decides whether a late update is the latest.
  if (from.rows->history_ms()) return absent_rows::forwarded;
  std::set<std::string> seen;
  return follows_table_join(from.at.in->parts(), from.at.node, seen) ? absent_rows::skipped_unless_replaying
                                                                     : absent_rows::skipped;
}

processor_supplier supply_updater(const source_spec& source, const std::shared_ptr<table_state>& state) {
  return
      [key = source.key, value = source.value, state] { return std::make_unique<table_updater>(key, value, *state); };
}

}  // namespace

std::unique_ptr<row_reader> stored_table::read_from(context& node) const {
  auto& store = node.store<key_value_store>(state_->store);
  if (auto* const leading = dynamic_cast<leading_table*>(&store)) {
    return std::make_unique<leading_reader>(*leading, key_, value_);
  }
  return std::make_unique<stored_reader>(store, key_, value_, as_operator_context(node));
}

std::optional<std::int64_t> stored_table::history_ms() const {
  const auto found = in_.parts().stores.find(state_->store);
  return found == in_.parts().stores.end() ? std::nullopt : found->second.history_ms;
}

void stored_table::make_store() {
  if (!state_->store.empty()) return;
  state_->store = store_if_needed_.name;
  if (!value_) in_.add_mistake(fmt::format("{}: to be kept in {}, values need a serde", node_, state_->store));
  in_.add_store(store_if_needed_);
  in_.parts().contents[state_->store] = {.keys = key_, .values = value_};
  in_.connect(node_, state_->store);
}

store_spec name_table_store(topology& in, const std::string& prefix, const store_options& options) {
  store_spec out = make_key_value_store(options.name.empty() ? in.next_name(prefix + "STATE-STORE-") : options.name);
  options.apply_to(out);
  return out;
}

table_position add_table_node(flow_position at, const std::string& parent, store_spec store,
                              const store_options& options) {
  const auto state = std::make_shared<table_state>();
  at.in->add_processor(at.node, supply_updater({.key = at.key, .value = at.value}, state), {parent});
  auto rows = std::make_shared<stored_table>(at, state, std::move(store));
  if (!options.name.empty() || options.history_ms) static_cast<void>(rows->stores());
  return {.at = std::move(at), .rows = std::move(rows)};
}

std::vector<std::string> add_named_store(const flow_position& at, const store_options& options) {
  topology& in = *at.in;
  if (options.name.empty()) {
    if (options.history_ms) in.add_mistake(fmt::format("{}: history_ms needs a store, so give it a name", at.node));
    return {};
  }
  if (!at.value) in.add_mistake(fmt::format("{}: to be kept in {}, values need a serde", at.node, options.name));
  store_spec store = make_key_value_store(options.name);
  options.apply_to(store);
  in.add_store(std::move(store));
  in.parts().contents[options.name] = {.keys = at.key, .values = at.value};
  return {options.name};
}

table_position read_table(const std::shared_ptr<topology>& in, source_spec source, const store_options& options) {
  const std::string topic = source.topics.front();
  store_spec store = name_table_store(*in, topic + "-", options);
  const std::string source_name = in->next_name("KSTREAM-SOURCE-");
  flow_position at{
      .in = in, .node = name_step(*in, "KTABLE-SOURCE-", options.step), .key = source.key, .value = source.value};
  in->parts().table_topics[topic] = {.may_load_first = !source.timestamp_of && !options.history_ms};
  in->add_source(source_name, std::move(source));
  table_position out = add_table_node(std::move(at), source_name, std::move(store), options);
  // The topic can't serve as the changelog of a versioned table, since compaction removes its history.
  const auto added = in->parts().nodes.find(out.at.node);
  if (added != in->parts().nodes.end() && !options.history_ms) added->second.table_topic = topic;
  return out;
}

table_position read_global_table(const std::shared_ptr<topology>& in, source_spec source,
                                 const store_options& options) {
  store_spec store = name_table_store(*in, source.topics.front() + "-", options);
  const std::string source_name = in->next_name("KSTREAM-SOURCE-");
  flow_position at{
      .in = in, .node = name_step(*in, "KTABLE-SOURCE-", options.step), .key = source.key, .value = source.value};
  const auto state = std::make_shared<table_state>(table_state{.store = store.name});
  in->parts().table_topics.try_emplace(source.topics.front());
  processor_supplier update = supply_updater(source, state);
  in->add_global_store(std::move(store), source_name, std::move(source), at.node, std::move(update));
  auto rows = std::make_shared<stored_table>(at, state);
  return {.at = std::move(at), .rows = std::move(rows)};
}

table_position stream_to_table(const flow_position& from, const store_options& options) {
  topology& in = *from.in;
  const std::string node = name_step(in, "KSTREAM-TOTABLE-", options.step);
  store_spec store = name_table_store(in, "KSTREAM-TOTABLE-", options);
  const flow_position gathered = gather_keys(from, derive_name(in.parts(), node, options.name, "-to-table"));
  flow_position at = gathered;
  at.node = node;
  table_position out = add_table_node(std::move(at), gathered.node, std::move(store), options);
  add_ordered_step(gathered, node);
  return out;
}

table_position change_rows(const table_position& from, std::string_view kind, row_function what, room_maker make_room,
                           serde_ptr value, const store_options& options) {
  topology& in = *from.at.in;
  flow_position at = from.at;
  at.node = name_step(in, fmt::format("{}-", kind), options.step);
  at.value = std::move(value);
  const bool is_filter = kind == "KTABLE-FILTER";
  const auto state = std::make_shared<table_state>(table_state{.store = options.name});
  const std::vector<std::string> stores = add_named_store(at, options);
  // Knowing the old row, a filter can leave out tombstones for rows that never passed.
  if (is_filter) state->sends_old_values = from.rows->send_old_values(false);
  const absent_rows absent = is_filter ? absent_rows_of_filter(from) : absent_rows::forwarded;
  in.add_processor(
      at.node,
      [=, key = at.key, value_serde = at.value] {
        return std::make_unique<row_changer>(what, make_room, key, value_serde, absent, *state);
      },
      {from.at.node}, stores);
  if (const auto added = in.parts().nodes.find(at.node); added != in.parts().nodes.end()) {
    added->second.changes_rows = true;
    added->second.filters_rows = is_filter;
  }
  std::shared_ptr<table_rows> rows;
  if (stores.empty()) {
    rows = std::make_shared<changed_table>(from.rows, state, std::move(what), std::move(make_room));
  } else {
    rows = std::make_shared<stored_table>(at, state);
  }
  return {.at = std::move(at), .rows = std::move(rows)};
}

flow_position table_to_stream(const table_position& from, std::string name) {
  return add_step(from.at, "KTABLE-TOSTREAM-", std::move(name),
                  detail::supply([](const untyped_record& in, context& here) {
                    untyped_record out = in;
                    out.old_value = nullptr;
                    out.is_latest = true;
                    here.forward(out);
                  }));
}

}  // namespace moldau::streams
