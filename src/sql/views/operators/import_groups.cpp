#include "sql/views/lineage.hpp"
#include "sql/views/operators/accumulator.hpp"
#include "sql/views/operators/bag.hpp"

namespace moldau::views {
namespace {

/// Converts one call's state in each group.
class call_importer {
 public:
  call_importer(const import_context& from, std::size_t old_index, std::size_t new_index)
      : from_(from),
        old_(from.old_setup.self().calls.at(old_index)),
        new_(from.setup.self().calls.at(new_index)),
        old_prefix_(call_prefix(from.old_setup, old_index)),
        new_prefix_(call_prefix(from.setup, new_index)) {
    if (new_.kind != call_kind::first && !new_.is_distinct) return;
    const std::vector<std::string> before = from.old_setup.payload_types(0);
    const std::vector<std::string> after = from.setup.payload_types(0);
    const auto make_converter = [&](std::size_t old_cell, std::size_t new_cell) {
      return row_converter(from.setup.engine, {&before.at(old_cell), 1}, {&after.at(new_cell), 1},
                           new_.is_distinct ? 1 : 0);
    };
    arguments_ = make_converter(old_.argument, new_.argument);
    if (new_.kind != call_kind::first || before[old_.order.column] == after[new_.order.column]) return;
    orders_ = make_converter(old_.order.column, new_.order.column);
    order_type_ = find_sort_type(after[new_.order.column]).value();
  }

  [[nodiscard]] accumulator convert(const accumulator& before, std::string_view old_key, std::string_view key) const {
    accumulator out{.count = before.count, .float_sum = before.float_sum};
    if (before.count <= 0) return out;
    if (new_.kind == call_kind::first) {
      out.first = convert_candidate(before.first);
      if (!from_.setup.input(0).is_append_only) import_candidates(old_key, key);
      return out;
    }
    if (new_.is_distinct) import_distinct_values(old_key, key);
    if (new_.kind == call_kind::sum || new_.kind == call_kind::average) {
      if (new_.scale < old_.scale) throw error{errc::invalid_request, "a sum would lose digits"};
      out.sum = before.sum;
      for (int scale = old_.scale; scale < new_.scale; ++scale) out.add_to_sum(std::exchange(out.sum, 0), 10);
    } else if (before.sum != 0) {
      const long double sum = static_cast<long double>(before.sum) / std::pow(10.0L, old_.scale);
      out.float_sum.add(static_cast<double>(sum), 1);
    }
    return out;
  }

 private:
  [[nodiscard]] std::string convert_candidate(std::string_view entry) const {
    const std::string argument = arguments_->convert_cell(sorted_payload(entry));
    std::string out;
    if (!orders_) {
      out = sort_key_of(entry);
    } else if (old_.order.column == old_.argument) {
      append_sort_key(out, order_type_, orders_->convert_cell(sorted_payload(entry)), new_.order);
    } else {
      append_sort_key(out, order_type_, orders_->convert_cell(read_signed_key(sort_key_of(entry), old_.order)),
                      new_.order);
    }
    append_sorted_payload(out, argument);
    return out;
  }

  void import_candidates(std::string_view old_key, std::string_view key) const {
    bag candidates(from_.step.stored, new_prefix_, key);
    from_.for_each_in_bag(old_prefix_, old_key, [&](std::string_view entry, std::int64_t count) {
      candidates.add(convert_candidate(entry), count);
    });
    candidates.save();
  }

  void import_distinct_values(std::string_view old_key, std::string_view key) const {
    from_.for_each_page(old_prefix_ + std::string(old_key), [&](std::span<const import_context::entry> page) {
      for (const auto& [value, count] : page)
        from_.step.stored.put(new_prefix_ + std::string(key) + arguments_->convert_cell(value), count);
      from_.emit({});
    });
  }

  const import_context& from_;
  const aggregate_call& old_;
  const aggregate_call& new_;
  std::string old_prefix_;
  std::string new_prefix_;
  std::optional<row_converter> arguments_;
  /// Only if the type of the order changes.
  std::optional<row_converter> orders_;
  sort_type order_type_ = sort_type::signed_integer;
};

}  // namespace

void import_groups(const import_context& from) {
  const node& old = from.old_setup.self();
  const node& now = from.setup.self();
  const row_converter key_converter(from.setup.engine, std::span(old.types).first(old.key_count),
                                    std::span(now.types).first(now.key_count), now.key_count);
  std::vector<std::optional<call_importer>> importers(now.calls.size());
  std::vector<bool> may_be_unknown;
  for (std::size_t i = 0; i < importers.size(); ++i) {
    may_be_unknown.push_back(passes_null(from.setup.nodes, from.setup.index, now.key_count + i));
    if (from.how.calls[i]) importers[i].emplace(from, *from.how.calls[i], i);
  }
  const std::string prefix = from.setup.state_prefix('g');
  from.for_each_page(from.old_setup.state_prefix('g'), [&](std::span<const import_context::entry> page) {
    row_batch keys;
    for (const import_context::entry& group : page) keys.add(group.key, 1);
    keys = key_converter.convert(std::move(keys));
    row_batch out;
    for (std::size_t group = 0; group < page.size(); ++group) {
      std::string_view rest = page[group].value;
      const auto row_count = static_cast<std::int64_t>(sql::take_varint(rest));
      std::vector<accumulator> before(old.calls.size());
      for (std::size_t i = 0; i < before.size(); ++i) before[i].take_from(rest, old.calls[i].kind);

      const std::string key(keys.row(group));
      if (from.step.stored.get(prefix + key)) throw error{errc::invalid_request, "two groups would become one"};
      std::string value;
      sql::append_varint(value, static_cast<std::uint64_t>(row_count));
      out.open_row().append(key);
      for (std::size_t i = 0; i < importers.size(); ++i) {
        const bool is_known = now.calls[i].kind == call_kind::count_rows || row_count == 0;
        const accumulator one = importers[i] ? importers[i]->convert(before[*from.how.calls[i]], page[group].key, key)
                                             : accumulator{.count = is_known ? row_count : accumulator::unknown};
        // The plans don't show what an earlier replacement has left unknown.
        if (one.count == accumulator::unknown && !may_be_unknown[i]) {
          throw error{errc::invalid_request,
                      "an aggregate that was added later is unknown for older groups, so it can't be part of a "
                      "coalesce, a condition or an order. The earlier query brings the view back"};
        }
        one.append_to(value, now.calls[i].kind);
        one.append_result(out.open_row(), now.calls[i]);
      }
      out.finish_row(1);
      from.step.stored.put(prefix + key, value);
    }
    from.emit(std::move(out));
  });
}

}  // namespace moldau::views
