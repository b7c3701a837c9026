#include "sql/views/operators/operator.hpp"

#include "sql/views/errors.hpp"

namespace moldau::views {

void step_context::check_size(const row_batch& produced) const {
  if (produced.size() <= limits.step_rows_max && produced.size_bytes() <= limits.step_bytes_max) return;
  throw error{errc::message_too_large, fmt::format("one step produces more than {} rows (view.step.max.rows) or {} MiB",
                                                   limits.step_rows_max, limits.step_bytes_max >> 20U)};
}

std::vector<std::string> operator_setup::payload_types(std::size_t which) const {
  const std::span<const std::string> types = std::span(input(which).types).subspan(self().key_count);
  return {types.begin(), types.end()};
}

std::string operator_setup::state_prefix(char part) const {
  std::string prefix(1, part);
  sql::append_varint(prefix, index);
  return prefix;
}

std::unique_ptr<sql::row_query> operator_setup::prepare(std::vector<std::vector<std::string>> input_types,
                                                        std::size_t key_count) const {
  auto query = value_or_throw(engine.prepare_rows({self().sql, std::move(input_types), key_count}));
  if (query->output_types() == self().types) return query;
  throw error{errc::unsupported_version,
              "this release's SQL engine gives the view's expressions other types; rebuild the view with CREATE OR "
              "REPLACE"};
}

std::int64_t add_to_count(state& stored, std::string_view key, std::int64_t weight) {
  auto known = stored.get(key);
  const auto before = static_cast<std::int64_t>(known ? sql::take_varint(*known) : 0);
  check_count(before + weight);
  if (before + weight == 0) {
    stored.erase(key);
  } else {
    std::string value;
    sql::append_varint(value, static_cast<std::uint64_t>(before + weight));
    stored.put(key, value);
  }
  return before;
}

void check_count(std::int64_t count) {
  if (count >= 0) return;
  throw error{errc::corrupt_message,
              "the view's state lacks a row that must be removed, perhaps because an upgrade has changed a function's "
              "result; rebuild the view with CREATE OR REPLACE"};
}

std::string end_of_prefix(std::string prefix) {
  // The first byte is a letter, so the prefix doesn't become empty.
  while (prefix.back() == '\xff') prefix.pop_back();
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

}  // namespace moldau::views
