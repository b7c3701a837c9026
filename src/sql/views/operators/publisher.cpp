#include "sql/views/operators/publisher.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <boost/unordered/unordered_flat_map.hpp>

#include "core/values/json.hpp"
#include "sql/query/names.hpp"
#include "sql/views/errors.hpp"

namespace moldau::views {

publisher::publisher(const operator_setup& setup) : planned_(setup.planned), counts_prefix_(setup.state_prefix('d')) {
  std::string nulls;
  for (const view_column& column : planned_.columns) {
    all_columns_.push_back(all_columns_.size());
    values::append_json_string(labels_.emplace_back(), column.name);
    labels_.back() += ':';
    nulls += fmt::format(", NULL::{} AS {}", column.type, sql::quote_name(column.name));
  }
  reader_ = value_or_throw(setup.engine.prepare_rows({"SELECT * FROM moldau_input_0", {setup.self().types}}));
  const sql::column unused[] = {{}};
  const auto described = value_or_throw(setup.engine.prepare("SELECT" + nulls.substr(1), unused));
  outputs_.assign(described->outputs().begin(), described->outputs().end());
}

std::string publisher::write_object(const sql::result_batch& values, std::size_t row,
                                    std::span<const std::size_t> columns) const {
  std::string text;
  for (const std::size_t column : columns) {
    text.append(text.empty() ? "{" : ",").append(labels_[column]);
    if (const auto done = values::append_json(text, values[column].at(row)); !done)
      throw error{errc::invalid_record, done.error().message};
  }
  return text += '}';
}

std::vector<result_change> publisher::publish_by_columns(const row_batch& changes,
                                                         const sql::result_batch& values) const {
  std::vector<result_change> out;
  out.reserve(changes.size());
  boost::unordered_flat_map<std::string_view, std::size_t, std::hash<std::string_view>> places(changes.size());
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const bool is_only_row = planned_.key_columns.empty();
    out.push_back({is_only_row ? R"({"_id":"0"})" : write_object(values, i, planned_.key_columns), std::nullopt});
    const auto [place, is_new] = places.try_emplace(out.back().key, out.size() - 1);
    if (!is_new) out.pop_back();
    result_change& change = out[place->second];
    if (std::abs(changes.weight(i)) != 1 || (changes.weight(i) > 0 && change.value))
      throw error{errc::invalid_request, fmt::format("two of the view's rows have the key {}", change.key)};
    if (changes.weight(i) > 0) change.value = write_object(values, i, all_columns_);
  }
  return out;
}

std::vector<result_change> publisher::publish(const step_context& context, const row_batch& changes) {
  if (changes.empty()) return {};
  const sql::result_batch values = value_or_throw(reader_->read_values(changes));
  if (planned_.key == key_kind::columns) return publish_by_columns(changes, values);
  std::vector<result_change> out;
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const std::int64_t weight = changes.weight(i);
    if (out.size() + static_cast<std::size_t>(std::abs(weight)) > context.limits.step_rows_max) {
      throw error{errc::message_too_large,
                  fmt::format("one step changes more than {} of the view's rows", context.limits.step_rows_max)};
    }
    std::optional<std::string> value;
    if (weight > 0) value = write_object(values, i, all_columns_);
    if (planned_.key == key_kind::none) {
      check_count(weight);
      for (std::int64_t copy = 1; copy < weight; ++copy) out.push_back({"", value});
      out.push_back({"", std::move(value)});
      continue;
    }
    const XXH128_hash_t hash = XXH3_128bits(changes.row(i).data(), changes.row(i).size());
    const std::string digest = fmt::format("{:016x}{:016x}", hash.high64, hash.low64);
    const std::int64_t before = add_to_count(context.stored, counts_prefix_ + digest, weight);
    for (std::int64_t copy = std::min(before, before + weight); copy < std::max(before, before + weight); ++copy)
      out.push_back({fmt::format(R"({{"_id":"{}-{}"}})", digest, copy), value});
  }
  return out;
}

}  // namespace moldau::views
