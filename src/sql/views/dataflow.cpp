#include "sql/views/dataflow.hpp"

#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"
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
};

dataflow::dataflow(std::unique_ptr<parts> made) : parts_(std::move(made)) {}
dataflow::dataflow(dataflow&&) noexcept = default;
dataflow::~dataflow() = default;

result<dataflow> dataflow::open(const plan& planned, state& stored, const dataflow_limits& limits) {
  return catch_errors(errc::malformed, "the view's stored plan is damaged", [&] {
    auto made = std::make_unique<parts>(parts{planned, stored, limits, read_nodes(planned.operators)});
    made->engine =
        value_or_throw(sql::open_engine({.lock = sql::engine_lock{.memory_bytes = limits.engine_memory_bytes},
                                         .startup = {"SET GLOBAL TimeZone = " + sql::quote_text(planned.time_zone)}}));
    for (std::size_t i = 0; i < made->nodes.size(); ++i)
      made->operators.push_back(make_operator({made->planned, made->nodes, i, *made->engine}));
    made->output.emplace(operator_setup{made->planned, made->nodes, made->nodes.size() - 1, *made->engine});
    return dataflow(std::move(made));
  });
}

result<std::vector<result_change>> dataflow::step(std::span<const input_record> records, std::int64_t clock_us) {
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

std::span<const sql::result_column> dataflow::outputs() const {
  return parts_->output->outputs();
}

}  // namespace moldau::views
