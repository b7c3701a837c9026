#include "sql/views/errors.hpp"
#include "sql/views/operators/operator.hpp"
#include "sql/views/operators/rows.hpp"

namespace moldau::views {
namespace {

class records_operator final : public row_operator {
 public:
  explicit records_operator(const node& self) : source_(self.source) {}

  void step(const step_context& context, std::span<const row_batch* const>, row_batch& out) override {
    for (const input_record& record : context.records) {
      if (record.input == source_ && record.kind == input_record::effect::row) out.add(record.row, 1);
    }
  }

 private:
  std::size_t source_;
};

/// A `map` or a `constant`.
class statement_operator final : public row_operator {
 public:
  explicit statement_operator(const operator_setup& setup) {
    std::vector<std::vector<std::string>> input_types;
    if (setup.self().kind == node_kind::map) input_types.push_back(setup.input(0).types);
    query_ = setup.prepare(std::move(input_types), setup.self().key_count);
  }

  void step(const step_context& context, std::span<const row_batch* const> inputs, row_batch& out) override {
    if (inputs.empty() ? !context.is_first : inputs[0]->empty()) return;
    value_or_throw(query_->run(inputs, out, context.limits.step_rows_max, context.limits.step_bytes_max));
  }

 private:
  std::unique_ptr<sql::row_query> query_;
};

class pick_operator final : public row_operator {
 public:
  explicit pick_operator(const node& self) : picked_(self.picked) {}

  void step(const step_context&, std::span<const row_batch* const> inputs, row_batch& out) override {
    std::vector<sql::cell_content> cells;
    for (std::size_t i = 0; i < inputs[0]->size(); ++i) {
      split_cells(inputs[0]->row(i), cells);
      for (const std::size_t column : picked_) sql::append_cell(out.open_row(), cells.at(column));
      out.finish_row(inputs[0]->weight(i));
    }
  }

 private:
  std::vector<std::size_t> picked_;
};

class union_operator final : public row_operator {
 public:
  void step(const step_context&, std::span<const row_batch* const> inputs, row_batch& out) override {
    for (const row_batch* const input : inputs) {
      for (std::size_t i = 0; i < input->size(); ++i) out.add(input->row(i), input->weight(i));
    }
  }
};

}  // namespace

std::unique_ptr<row_operator> make_stateless(const operator_setup& setup) {
  switch (setup.self().kind) {
    case node_kind::input:
      return std::make_unique<records_operator>(setup.self());
    case node_kind::pick:
      return std::make_unique<pick_operator>(setup.self());
    case node_kind::union_all:
      return std::make_unique<union_operator>();
    default:
      return std::make_unique<statement_operator>(setup);
  }
}

}  // namespace moldau::views
