#include "sql/views/dataflow.hpp"

#include <malloc.h>

#include <map>

#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"
#include "sql/views/operators/import.hpp"
#include "sql/views/operators/publisher.hpp"
#include "sql/views/operators/rows.hpp"

namespace moldau::views {
namespace {

/// No operator's key is this short.
constexpr std::string_view started_key = "s";

/// Remembers the values that a step replaces, so that a failed step leaves no trace.
class undoable_state final : public state {
 public:
  explicit undoable_state(state& inner) : inner_(inner) {}

  std::optional<std::string_view> get(std::string_view key) override { return inner_.get(key); }
  void put(std::string_view key, std::string_view value) override {
    if (remember(key, value)) inner_.put(key, value);
  }
  void erase(std::string_view key) override {
    if (remember(key, std::nullopt)) inner_.erase(key);
  }
  void walk(std::string_view from, std::string_view to, const visitor& visit) override { inner_.walk(from, to, visit); }

  void undo() {
    for (std::size_t i = replaced_.size(); i > 0; --i) {
      std::string_view cells = replaced_.row(i - 1);
      const std::string_view key = sql::take_cell(cells).value();
      if (const sql::cell_content value = sql::take_cell(cells)) {
        inner_.put(key, *value);
      } else {
        inner_.erase(key);
      }
    }
  }

 private:
  /// Returns whether the value changes.
  bool remember(std::string_view key, std::optional<std::string_view> value) {
    const auto before = inner_.get(key);
    if (before == value) return false;
    sql::append_cell(replaced_.open_row(), key);
    sql::append_cell(replaced_.open_row(), before);
    replaced_.finish_row(0);
    return true;
  }

  state& inner_;
  row_batch replaced_;
};

std::unique_ptr<row_operator> make_operator(const operator_setup& setup) {
  switch (setup.self().kind) {
    case node_kind::input:
      return setup.planned.inputs.at(setup.self().source).mode == input_mode::records ? make_stateless(setup)
                                                                                      : make_latest(setup);
    case node_kind::aggregate:
      return make_aggregate(setup);
    case node_kind::join:
      return make_join(setup);
    case node_kind::top:
      return make_top(setup);
    case node_kind::clock:
      return make_clock(setup);
    case node_kind::recompute:
      return make_recompute(setup);
    default:
      return make_stateless(setup);
  }
}

}  // namespace

struct dataflow::parts {
  plan planned;
  state& stored;
  dataflow_limits limits;
  std::vector<node> nodes = {};
  std::unique_ptr<sql::engine> engine = {};
  std::vector<std::unique_ptr<row_operator>> operators = {};
  std::optional<publisher> output = {};

  void open_engine() {
    engine =
        value_or_throw(sql::open_engine({.lock = sql::engine_lock{.memory_bytes = limits.engine_memory_bytes},
                                         .startup = {"SET GLOBAL TimeZone = " + sql::quote_text(planned.time_zone)}}));
    for (std::size_t i = 0; i < nodes.size(); ++i) operators.push_back(make_operator({planned, nodes, i, *engine}));
    output.emplace(operator_setup{planned, nodes, nodes.size() - 1, *engine});
  }

  std::vector<result_change> run_operators(const step_context& context) {
    std::vector<row_batch> changes(nodes.size());
    std::vector<const row_batch*> inputs;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      inputs.clear();
      for (const std::size_t input : nodes[i].inputs) inputs.push_back(&changes.at(input));
      operators[i]->step(context, inputs, changes[i]);
      consolidate(changes[i]);
    }
    return output->publish(context, changes.back());
  }

  /// A step of a transfer, from the node `first` on. `changes` has the rows of the nodes before it.
  std::vector<result_change> run_importing(const step_context& context, const state_transfer& transfer,
                                           std::size_t first, std::vector<row_batch> changes) {
    const row_batch none;
    for (std::size_t i = first; i < nodes.size(); ++i) {
      const auto how = transfer.nodes.find(i);
      const bool is_imported = how != transfer.nodes.end();
      // The earlier state has the group without a key too.
      if (is_imported && nodes[i].kind == node_kind::aggregate) continue;
      std::vector<const row_batch*> inputs;
      for (const std::size_t input : nodes[i].inputs)
        inputs.push_back(is_imported && how->second.is_stored[inputs.size()] ? &none : &changes.at(input));
      operators[i]->step(context, inputs, changes[i]);
      consolidate(changes[i]);
    }
    return output->publish(context, changes.back());
  }

  void import_node(const step_context& context, const state_transfer& transfer, std::size_t index, state& old_state,
                   const operator_setup& old_setup, const std::function<void(std::vector<result_change>)>& write) {
    constexpr std::size_t fed_rows_max = 1024;
    const operator_setup setup{planned, nodes, index, *engine};
    const node_transfer& how = transfer.nodes.at(index);
    const auto emit = [&](row_batch rows) {
      std::vector<row_batch> changes(nodes.size());
      consolidate(changes[index] = std::move(rows));
      write(run_importing(context, transfer, index + 1, std::move(changes)));
    };
    std::vector<row_batch> fed(nodes[index].inputs.size());
    std::map<std::size_t, row_converter> converters;
    const auto flush = [&] {
      std::vector<const row_batch*> inputs;
      for (const row_batch& rows : fed) inputs.push_back(&rows);
      for (const auto& [input, converter] : converters) fed[input] = converter.convert(std::move(fed[input]));
      row_batch out;
      operators[index]->step(context, inputs, out);
      for (row_batch& rows : fed) rows.clear();
      emit(std::move(out));
    };
    const auto feed = [&](std::size_t input, std::string_view row, std::int64_t weight) {
      converters.try_emplace(input, *engine, old_setup.input(input).types, setup.input(input).types,
                             setup.self().key_count, how.cells);
      fed[input].add(row, weight);
      if (fed[input].size() >= fed_rows_max) flush();
    };
    operators[index]->import_state({context, setup, old_state, old_setup, how, emit, feed});
    if (!converters.empty()) flush();
  }
};

dataflow::dataflow(std::unique_ptr<parts> made) : parts_(std::move(made)) {}
dataflow::dataflow(dataflow&&) noexcept = default;
dataflow::~dataflow() = default;

result<dataflow> dataflow::open(const plan& planned, state& stored, const dataflow_limits& limits) {
  return catch_errors(errc::malformed, "the view's stored plan is damaged", [&] {
    auto made = std::make_unique<parts>(parts{planned, stored, limits, read_nodes(planned.operators)});
    made->open_engine();
    return dataflow(std::move(made));
  });
}

result<std::vector<result_change>> dataflow::step(std::span<const input_record> records, std::int64_t clock_us) {
  if (!parts_->output) {
    const auto opened =
        catch_errors(errc::malformed, "the view's stored plan is damaged", [&] { parts_->open_engine(); });
    if (!opened) return fail(errc::invalid_request, "the SQL engine can't be opened again: " + opened.error().message);
  }
  return catch_errors(errc::corrupt_message, "the view's state is damaged", [&] {
    undoable_state stored(parts_->stored);
    const step_context context{stored, parts_->limits, records, clock_us, !stored.get(started_key)};
    try {
      stored.put(started_key, "1");
      return parts_->run_operators(context);
    } catch (const error& why) {
      if (why.code == errc::invalid_record || why.code == errc::message_too_large) stored.undo();
      throw;
    }
  });
}

result<void> dataflow::import_state(const plan& earlier, state& earlier_state, const state_transfer& transfer,
                                    std::int64_t clock_us,
                                    const std::function<result<void>(std::vector<result_change>)>& write) {
  const auto write_or_throw = [&](std::vector<result_change> changes) { value_or_throw(write(std::move(changes))); };
  return catch_errors(errc::corrupt_message, "the view's earlier state is damaged", [&] {
    step_context context{parts_->stored, parts_->limits, {}, clock_us, true};
    parts_->stored.put(started_key, "1");
    write_or_throw(parts_->run_importing(context, transfer, 0, std::vector<row_batch>(parts_->nodes.size())));
    context.is_first = false;
    const std::vector<node> old_nodes = read_nodes(earlier.operators);
    for (const auto& [index, how] : transfer.nodes) {
      parts_->import_node(context, transfer, index, earlier_state, {earlier, old_nodes, how.source, *parts_->engine},
                          write_or_throw);
    }
  });
}

void dataflow::close_engine() {
  if (!parts_->engine) return;
  parts_->output.reset();
  parts_->operators.clear();
  parts_->engine.reset();
  ::malloc_trim(0);
}

std::span<const sql::result_column> dataflow::outputs() const {
  return parts_->output->outputs();
}

}  // namespace moldau::views
