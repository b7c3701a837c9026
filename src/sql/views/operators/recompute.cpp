#include "sql/views/errors.hpp"
#include "sql/views/operators/bag.hpp"
#include "sql/views/operators/import.hpp"

namespace moldau::views {
namespace {

/// Stores every input row, and lets DuckDB compute each changed group anew. It also stores each group's result, because
/// DuckDB need not break a tie in the same way twice.
class recompute_operator final : public row_operator {
 public:
  explicit recompute_operator(const operator_setup& setup)
      : self_(setup.self()), results_prefix_(setup.state_prefix('x')) {
    std::vector<std::vector<std::string>> input_types;
    for (std::size_t i = 0; i < self_.inputs.size(); ++i) {
      input_types.push_back(setup.payload_types(i));
      sql::append_varint(input_prefixes_.emplace_back(setup.state_prefix('i')), i);
    }
    query_ = setup.prepare(std::move(input_types), 0);
  }

  void step(const step_context& context, std::span<const row_batch* const> inputs, row_batch& out) override {
    // Small groups share a statement.
    constexpr std::size_t statement_rows = 50'000;
    const grouped_rows groups(inputs, self_.key_count, self_.has_empty_group && context.is_first);
    std::vector<row_batch> loaded(inputs.size());
    for (std::size_t first = 0; first < groups.size();) {
      std::size_t end = first;
      for (std::size_t rows = 0; end < groups.size() && rows < statement_rows; ++end)
        rows += load_group(context, groups, end, static_cast<std::int64_t>(end - first), loaded);
      std::vector<row_batch> results = compute(context, loaded, end - first);
      for (std::size_t i = 0; i < results.size(); ++i) replace_result(context, groups.key(first + i), results[i], out);
      first = end;
    }
  }

  void import_state(const import_context& from) override {
    for (std::size_t i = 0; i < self_.inputs.size(); ++i) {
      std::string prefix = from.old_setup.state_prefix('i');
      sql::append_varint(prefix, i);
      if (from.how.is_stored[i]) from.feed_bags(i, prefix);
    }
  }

 private:
  /// Applies the group's changes, and appends all its rows with `number` in place of a weight. Returns their count.
  std::size_t load_group(const step_context& context, const grouped_rows& groups, std::size_t group,
                         std::int64_t number, std::span<row_batch> to) const {
    std::size_t total = 0;
    for (std::size_t input = 0; input < to.size(); ++input) {
      bag rows(context.stored, input_prefixes_[input], groups.key(group));
      rows.add(groups.rows(group, input));
      rows.save();
      total += static_cast<std::size_t>(rows.size());
      if (total > context.limits.group_rows_max) {
        throw error{errc::message_too_large, fmt::format("a group that is recomputed after each change has more than "
                                                         "{} rows (view.group.max.rows); group by a time "
                                                         "too, or limit the rows' age with now()",
                                                         context.limits.group_rows_max)};
      }
      rows.for_each([&](std::string_view row, std::int64_t count) {
        for (; count > 0; --count) to[input].add(row, number);
        context.check_size(to[input]);
        return true;
      });
    }
    return total;
  }

  /// Returns each group's rows, and empties `loaded`.
  std::vector<row_batch> compute(const step_context& context, std::span<row_batch> loaded, std::size_t group_count) {
    std::vector<const row_batch*> tables;
    for (const row_batch& table : loaded) tables.push_back(&table);
    row_batch computed;
    value_or_throw(query_->run(tables, computed, context.limits.step_rows_max, context.limits.step_bytes_max));
    for (row_batch& table : loaded) table.clear();
    std::vector<row_batch> results(group_count);
    for (std::size_t i = 0; i < computed.size(); ++i)
      results.at(static_cast<std::size_t>(computed.weight(i))).add(computed.row(i), 1);
    return results;
  }

  void replace_result(const step_context& context, std::string_view key, row_batch& changes, row_batch& out) const {
    bag known(context.stored, results_prefix_, key);
    known.for_each([&](std::string_view row, std::int64_t count) {
      changes.add(row, -count);
      return true;
    });
    consolidate(changes);
    for (std::size_t i = 0; i < changes.size(); ++i) {
      known.add(changes.row(i), changes.weight(i));
      out.add(changes.row(i), changes.weight(i));
    }
    known.save();
    context.check_size(out);
  }

  const node& self_;
  std::vector<std::string> input_prefixes_;
  std::string results_prefix_;
  std::unique_ptr<sql::row_query> query_;
};

}  // namespace

std::unique_ptr<row_operator> make_recompute(const operator_setup& setup) {
  return std::make_unique<recompute_operator>(setup);
}

}  // namespace moldau::views
