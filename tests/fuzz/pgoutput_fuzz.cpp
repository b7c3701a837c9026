// Input of PostgreSQL's change data capture: replication messages, COPY's lines, values, defaults, and outbox payloads.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cdc/postgres/postgres_text.hpp"
#include "cdc/transforms/json_structure.hpp"
#include "core/base/assert.hpp"

namespace {

namespace cdc = moldau::connectors::cdc;

std::vector<cdc::field_converter> all_converters() {
  const cdc::type_modes modes[] = {
      {},
      {cdc::decimal_mode::string, cdc::binary_mode::hex, cdc::time_mode::isostring, true, true},
      {cdc::decimal_mode::floating, cdc::binary_mode::base64, cdc::time_mode::nanoseconds}};
  std::vector<cdc::field_converter> out;
  for (const cdc::type_modes& one : modes) {
    for (auto kind = 0; kind <= static_cast<int>(cdc::field_kind::hstore); ++kind) {
      for (const bool is_array : {false, true}) {
        out.emplace_back(cdc::field_type{.kind = static_cast<cdc::field_kind>(kind), .scale = 2, .is_array = is_array},
                         one);
      }
    }
  }
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  cdc::replication_message message;
  if (cdc::parse_replication_message(text, message)) {
    MOLDAU_ASSERT(message.new_row.size() + message.old_row.size() + message.described.columns.size() <= size);
  }
  if (const auto position = cdc::parse_lsn(text)) MOLDAU_ASSERT(cdc::parse_lsn(cdc::lsn_text(*position)) == position);

  std::string line(text);
  std::vector<cdc::tuple_cell> cells;
  cdc::split_copy_line(line, cells);
  MOLDAU_ASSERT(!cells.empty() && cells.size() <= size + 1);

  static const std::vector<cdc::field_converter> converters = all_converters();
  for (const cdc::field_converter& converter : converters) {
    const auto converted = cdc::from_postgres_text(text, converter, {});
    MOLDAU_ASSERT(converted || converted.error().code == moldau::errc::invalid_record);
    static_cast<void>(cdc::postgres_default(text, converter, {}));
    if (converter.type().kind == cdc::field_kind::decimal) {
      static_cast<void>(cdc::from_postgres_text(text, converter, {.money_scale = 2}));
    }
  }
  if (const auto expanded = cdc::expand_json(text, "payload", {.names = cdc::name_adjustment::avro_unicode})) {
    MOLDAU_ASSERT(expanded->schema && !expanded->value.is_null());
  }
  return 0;
}
