#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "moldau/streams/joins.hpp"
#include "moldau/streams/table_joins.hpp"
#include "streams/operators/join_buffer.hpp"
#include "streams/operators/join_lookups.hpp"
#include "streams/operators/join_sides.hpp"
#include "streams/operators/key_agreement.hpp"
#include "streams/operators/shared_source_join.hpp"
#include "streams/operators/skipped_rows.hpp"
#include "streams/operators/table_join.hpp"
#include "streams/operators/table_state.hpp"
#include "streams/operators/windowed_tables.hpp"
#include "streams/topology/derived_names.hpp"
#include "streams/topology/table_loads.hpp"
#include "streams/topology/time_order.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

using key_chooser = std::function<const void*(const untyped_record& record, any_value& room)>;

/// KStreamKTableJoin, also with global tables: a record meets the row of this moment, or in a versioned or
/// leading table the row of its own time.
class row_joiner final : public processor {
 public:
  row_joiner(std::shared_ptr<const table_rows> rows, value_joiner how, bool may_miss, key_chooser choose,
             std::unique_ptr<any_value> chosen)
      : rows_(std::move(rows)),
        how_(std::move(how)),
        may_miss_(may_miss),
        choose_(std::move(choose)),
        chosen_(std::move(chosen)),
        row_(rows_->make_value()),
        result_(how_.make_room()) {}

  void init() override {
    reader_ = rows_->read_from(here());
    node_ = &as_operator_context(here());
    counts_ = node_->counts_of_join();
  }

  void process(const untyped_record& in) override {
    if (in.value == nullptr) return here().drop("its value is null");
    const void* key = choose_ ? choose_(in, *chosen_) : in.key;
    // A null foreign key only has no row.
    if (key == nullptr && !may_miss_ && !choose_) return here().drop("its key is null");
    std::int64_t timestamp_ms = -1;
    const bool found = key != nullptr && reader_->get_as_of(key, in.timestamp_ms, *row_, timestamp_ms);
    if (key != nullptr || !may_miss_) count_lookup(counts_, found);
    // The later change may also have removed the row.
    if (timestamp_ms > in.timestamp_ms) node_->note_later_row(timestamp_ms - in.timestamp_ms);
    if (!found && !may_miss_) return;
    untyped_record out = in;
    out.value = how_.join(in.key, in.value, found ? row_->get() : nullptr, *result_);
    forward(out);
  }

 private:
  std::shared_ptr<const table_rows> rows_;
  value_joiner how_;
  bool may_miss_;
  key_chooser choose_;
  std::unique_ptr<any_value> chosen_;
  std::unique_ptr<any_value> row_;
  std::unique_ptr<any_value> result_;
  std::unique_ptr<row_reader> reader_;
  operator_context* node_ = nullptr;
  join_counts* counts_ = nullptr;
};

/// KTableKTable{Inner,Left,Right,Outer}Join: joins the updates of one table with the other's row.
class joining_table final : public processor {
 public:
  joining_table(std::shared_ptr<const table_join> join, bool is_left, const table_state& state)
      : join_(std::move(join)),
        is_left_(is_left),
        state_(state),
        others_(is_left ? join_->right : join_->left),
        row_(others_->make_value()),
        new_(join_->how.make_room()),
        old_(join_->how.make_room()) {}

  void init() override {
    node_ = &as_operator_context(here());
    reader_ = others_->read_from(here());
    counts_ = node_->counts_of_join();
  }

  void process(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    if (!in.is_latest) return here().drop(out_of_order_update);
    std::int64_t timestamp_ms = -1;
    const void* other = reader_->get(in.key, *row_, timestamp_ms) ? row_->get() : nullptr;
    if (in.value != nullptr) count_lookup(counts_, other != nullptr);
    // Without the other row there is nothing to join, unless this one may stand alone.
    const bool may_stand_alone = join_->kind == join_kind::outer || (join_->kind == join_kind::left && is_left_);
    if (other == nullptr && (!may_stand_alone || (in.value == nullptr && in.old_value == nullptr))) {
      // An earlier run may have read the inputs in another order, and sent a result while both rows were there.
      if (in.value != nullptr || !node_->is_replaying()) return;
    }
    untyped_record out = in;
    if (other != nullptr) out.timestamp_ms = std::max(in.timestamp_ms, timestamp_ms);
    try {
      out.value = join(in.key, in.value, other, *new_);
    } catch (...) {
      if (!state_.deletes_skipped_rows) throw;
      node_->report_exception();
      out.value = nullptr;
    }
    out.old_value = nullptr;
    if (state_.sends_old_values) {
      out.old_value = unless_skipped(*node_, [&] { return join(in.key, in.old_value, other, *old_); });
    }
    forward(out);
  }

 private:
  const void* join(const void* key, const void* row, const void* other, any_value& room) const {
    return join_->join(key, is_left_ ? row : other, is_left_ ? other : row, room);
  }

  std::shared_ptr<const table_join> join_;
  bool is_left_;
  table_state state_;
  std::shared_ptr<table_rows> others_;
  std::unique_ptr<any_value> row_;
  std::unique_ptr<any_value> new_;
  std::unique_ptr<any_value> old_;
  std::unique_ptr<row_reader> reader_;
  operator_context* node_ = nullptr;
  join_counts* counts_ = nullptr;
};

/// KTableKTableJoinMerger: the joined table's own node, which keeps the rows if they have a store.
class joined_rows final : public processor {
 public:
  joined_rows(serde_ptr key, serde_ptr value, const table_state& state)
      : key_(std::move(key)), value_(std::move(value)), state_(state) {}

  void init() override {
    if (state_.store.empty()) return;
    rows_ = std::make_unique<typed_rows>(here().store<key_value_store>(state_.store), key_, value_);
  }
  void process(const untyped_record& in) override {
    untyped_record out = in;
    if (!rows_ || rows_->apply(out, here())) forward(out);
  }

 private:
  serde_ptr key_;
  serde_ptr value_;
  table_state state_;
  std::unique_ptr<typed_rows> rows_;
};

/// Joins rows when they are read, for a joined table that keeps none.
class joined_reader final : public row_reader {
 public:
  joined_reader(std::shared_ptr<const table_join> join, bool has_versioned_side, context& node)
      : join_(std::move(join)),
        has_versioned_side_(has_versioned_side),
        node_(as_operator_context(node)),
        left_(join_->left->read_from(node)),
        right_(join_->right->read_from(node)),
        left_row_(join_->left->make_value()),
        right_row_(join_->right->make_value()),
        room_(join_->how.make_room()) {}

  bool get(const void* key, any_value& into, std::int64_t& timestamp_ms) override {
    return join_rows(key, std::nullopt, into, timestamp_ms);
  }
  bool get_as_of(const void* key, std::int64_t time_ms, any_value& into, std::int64_t& timestamp_ms) override {
    // As in Kafka Streams, a join of versioned tables isn't versioned.
    return join_rows(key, has_versioned_side_ ? std::nullopt : std::optional(time_ms), into, timestamp_ms);
  }

 private:
  bool join_rows(const void* key, std::optional<std::int64_t> time_ms, any_value& into, std::int64_t& timestamp_ms) {
    const auto read = [&](row_reader& side, any_value& row, std::int64_t& row_ms) {
      const bool is_found = time_ms ? side.get_as_of(key, *time_ms, row, row_ms) : side.get(key, row, row_ms);
      return is_found ? row.get() : nullptr;
    };
    std::int64_t left_ms = -1;
    std::int64_t right_ms = -1;
    const void* left = read(*left_, *left_row_, left_ms);
    const void* right = read(*right_, *right_row_, right_ms);
    into.assign(unless_skipped(node_, [&] { return join_->join(key, left, right, *room_); }));
    timestamp_ms = std::max(left_ms, right_ms);
    return into.get() != nullptr;
  }

  std::shared_ptr<const table_join> join_;
  bool has_versioned_side_;
  const operator_context& node_;
  std::unique_ptr<row_reader> left_;
  std::unique_ptr<row_reader> right_;
  std::unique_ptr<any_value> left_row_;
  std::unique_ptr<any_value> right_row_;
  std::unique_ptr<any_value> room_;
};

class joined_table final : public table_rows {
 public:
  joined_table(std::shared_ptr<const table_join> join, std::shared_ptr<table_state> state)
      : join_(std::move(join)),
        state_(std::move(state)),
        has_versioned_side_(join_->left->history_ms() || join_->right->history_ms()) {}

  bool send_old_values(bool) override {
    join_->left->send_old_values(true);
    join_->right->send_old_values(true);
    state_->deletes_skipped_rows = true;
    return state_->sends_old_values = true;
  }
  std::vector<std::string> stores() override {
    state_->deletes_skipped_rows = true;
    std::vector<std::string> out = join_->left->stores();
    for (std::string& store : join_->right->stores()) out.push_back(std::move(store));
    return out;
  }
  [[nodiscard]] std::unique_ptr<row_reader> read_from(context& node) const override {
    return std::make_unique<joined_reader>(join_, has_versioned_side_, node);
  }
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override { return join_->how.make_room(); }

 private:
  std::shared_ptr<const table_join> join_;
  std::shared_ptr<table_state> state_;
  bool has_versioned_side_;
};

/// The same with rows in a store.
class stored_join final : public table_rows {
 public:
  stored_join(joined_table join, stored_table rows) : join_(std::move(join)), rows_(std::move(rows)) {}

  bool send_old_values(bool at_any_cost) override { return join_.send_old_values(at_any_cost); }
  std::vector<std::string> stores() override { return rows_.stores(); }
  [[nodiscard]] std::unique_ptr<row_reader> read_from(context& node) const override { return rows_.read_from(node); }
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override { return rows_.make_value(); }
  [[nodiscard]] std::optional<std::int64_t> history_ms() const override { return rows_.history_ms(); }

 private:
  joined_table join_;
  stored_table rows_;
};

void check_builders(const flow_position& left, const flow_position& right) {
  if (left.in != right.in) left.in->add_mistake("a join needs streams and tables of one builder");
}

void check_grace(topology& in, const std::string& node, std::int64_t grace_ms, std::optional<std::int64_t> history_ms) {
  if (grace_ms < 0) {
    in.add_mistake(fmt::format("{}: the grace period can't be negative", node));
  } else if (!history_ms) {
    in.add_mistake(fmt::format("{}: a grace period needs a versioned table, so give the table a history_ms", node));
  } else if (*history_ms < grace_ms) {
    in.add_mistake(fmt::format("{}: the grace period of {} ms is longer than the table's history of {} ms", node,
                               grace_ms, *history_ms));
  }
}

void warn_of_open_windows(topology_parts& parts, const std::string& node, const std::string& left_node,
                          const std::string& right_node) {
  const auto has_final_results = [&](const std::string& side) {
    return std::ranges::any_of(windows_above(parts, side), &window_origin::emits_on_close);
  };
  if (!has_final_results(left_node) || !has_final_results(right_node)) return;
  parts.warnings.push_back(fmt::format(
      "{} misses the windows that close in its stream before they close in its table: join the two tables instead",
      node));
}

/// For the repartition topic before a join without a name, such as "orders-joins-customers".
std::string name_join_input(const flow_position& left, const table_position& right) {
  topology_parts& parts = left.in->parts();
  if (!left.key_changed || !parts.mistakes.empty()) return left.node;
  const std::set<std::string> own = input_topics_of(parts, left.node);
  const std::set<std::string> others = input_topics_of(parts, right.at.node);
  const bool has_topics = !own.empty() && !others.empty();
  const std::string base = fmt::format("{}-joins-{}", fmt::join(own, "-"), fmt::join(others, "-"));
  // A topic's whole name has at most 249 characters.
  constexpr std::size_t length_max = 120;
  return derive_name(parts, left.node, has_topics && base.size() <= length_max ? base : "", "");
}

}  // namespace

flow_position join_table(const flow_position& left, const table_position& right, value_joiner how, join_kind kind,
                         std::string name, std::optional<join_grace> grace) {
  topology& in = *left.in;
  check_builders(left, right.at);
  const bool may_miss = kind != join_kind::inner;
  flow_position at =
      gather_for_join(left, name.empty() ? name_join_input(left, right) : name, common_key_serde({left, right.at}));
  copartition(in, at.node, right.at.node);
  load_joined_table_first(in, at.node, right.at.node);
  const std::string node = name_step(in, may_miss ? "KSTREAM-LEFTJOIN-" : "KSTREAM-JOIN-", std::move(name));
  processor_supplier make = [rows = right.rows, how, may_miss] {
    return std::make_unique<row_joiner>(rows, how, may_miss, key_chooser(), nullptr);
  };
  std::vector<std::string> stores = right.rows->stores();
  keep_joined_windows(in.parts(), at.node, right.at.node, stores);
  warn_of_open_windows(in.parts(), node, at.node, right.at.node);
  if (grace) {
    check_grace(in, node, grace->time_ms, right.rows->history_ms());
    const std::string buffer = node + "-Buffer";
    store_spec spec = make_key_value_store(buffer);
    spec.format = "a join buffer";
    in.add_store(std::move(spec));
    stores.push_back(buffer);
    make =
        buffer_before(std::move(make), {.store = buffer, .grace_ms = grace->time_ms, .key = at.key, .value = at.value});
  }
  in.add_processor(node, check_key_bytes(std::move(make), {at, right.at}), {at.node}, std::move(stores));
  if (const auto added = in.parts().nodes.find(node); added != in.parts().nodes.end()) {
    added->second.joined_table = right.at.node;
    added->second.has_join_buffer = grace.has_value();
    if (grace) added->second.result_delay_ms = grace->time_ms;
  }
  plan_time_order(in);
  if (may_miss) want_null_keys(in, node);
  return {.in = left.in, .node = node, .key = left.key};
}

flow_position join_global_table(const flow_position& left, const table_position& right, key_chooser choose,
                                std::function<std::unique_ptr<any_value>()> make_key_room, value_joiner how,
                                join_kind kind, std::string name) {
  check_builders(left, right.at);
  const bool may_miss = kind != join_kind::inner;
  // Kafka Streams calls the inner join so too.
  flow_position next = add_step(left, "KSTREAM-LEFTJOIN-", std::move(name), [=, rows = right.rows] {
    return std::make_unique<row_joiner>(rows, how, may_miss, choose, make_key_room());
  });
  if (may_miss) want_null_keys(*left.in, next.node);
  for (global_store_spec& each : left.in->parts().globals)
    each.has_inner_join |= !may_miss && each.fill == right.at.node;
  next.value = {};
  return next;
}

table_position join_tables(const table_position& left, const table_position& right, value_joiner how, join_kind kind,
                           serde_ptr value, const store_options& options) {
  topology& in = *left.at.in;
  check_builders(left.at, right.at);
  const auto name = [&](std::string_view prefix, std::string_view end) {
    return options.step.empty() ? in.next_name(prefix) : fmt::format("{}{}", options.step, end);
  };
  const std::string merge = name_step(in, "KTABLE-MERGE-", options.step);
  copartition(in, left.at.node, right.at.node);
  if (kind != join_kind::inner) left.rows->send_old_values(true);
  if (kind == join_kind::outer) right.rows->send_old_values(true);
  const std::string this_name = name("KTABLE-JOINTHIS-", "-join-this");
  const std::string other_name = name("KTABLE-JOINOTHER-", "-join-other");

  const auto join = std::make_shared<const table_join>(
      table_join{.how = std::move(how), .kind = kind, .left = left.rows, .right = right.rows});
  const auto state = std::make_shared<table_state>(table_state{.store = options.name});
  const std::vector<std::string> right_stores = right.rows->stores();
  const std::vector<std::string> left_stores = left.rows->stores();
  keep_joined_windows(in.parts(), left.at.node, right.at.node, left_stores);
  keep_joined_windows(in.parts(), left.at.node, right.at.node, right_stores);
  const bool is_shared = have_shared_source(left, right);
  if (is_shared) {
    left.rows->send_old_values(true);
    right.rows->send_old_values(true);
  }
  const auto supply_side = [&](bool is_left) {
    const auto make = [join, state, is_shared, is_left]() -> std::unique_ptr<processor> {
      if (is_shared) return make_shared_source_side(*join, is_left);
      return std::make_unique<joining_table>(join, is_left, *state);
    };
    return check_key_bytes(make, {left.at, right.at});
  };
  in.add_processor(this_name, supply_side(true), {left.at.node}, right_stores);
  in.add_processor(other_name, supply_side(false), {right.at.node}, left_stores);
  const flow_position at{.in = left.at.in, .node = merge, .key = left.at.key, .value = std::move(value)};
  const std::vector<std::string> stores = add_named_store(at, options);
  const auto make_merge = [join, key = at.key, stored = at.value, state, is_shared] {
    std::unique_ptr<processor> joined = std::make_unique<joined_rows>(key, stored, *state);
    return is_shared ? make_shared_source_merger(join, key, *state, std::move(joined)) : std::move(joined);
  };
  in.add_processor(merge, make_merge, {this_name, other_name}, stores);
  if (const auto added = in.parts().nodes.find(merge); added != in.parts().nodes.end()) {
    added->second.joins_tables = true;
    added->second.joins_after_record = is_shared;
  }
  plan_time_order(in);
  joined_table rows(join, state);
  // The sides know their earlier rows, while the store of two loaded tables' join may never have had them.
  const bool is_read_from_sides =
      in.parts().watermark_idle_ms && !options.history_ms && windows_above(in.parts(), left.at.node).empty();
  if (stores.empty() || is_read_from_sides) return {.at = at, .rows = std::make_shared<joined_table>(std::move(rows))};
  return {.at = at, .rows = std::make_shared<stored_join>(std::move(rows), stored_table(at, state))};
}

}  // namespace moldau::streams
