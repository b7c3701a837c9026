// Text that the SQL connectors parse: connection URLs, times, numbers, and PostgreSQL's values and arrays.

#include <cstdint>
#include <string>
#include <string_view>

#include "connectors/common/sql/url.hpp"
#include "connectors/sql/dialects/column_fit.hpp"
#include "connectors/sql/dialects/postgres_values.hpp"
#include "core/base/assert.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace sql = moldau::connectors::sql;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto url = sql::parse_url(text))
    MOLDAU_ASSERT(url->hosts.empty() == (url->kind == sql::database_kind::sqlite));
  if (const auto us = sql::parse_timestamp_us(text);
      us && *us > -sql::time_limit_us / 2 && *us < sql::time_limit_us / 2) {
    MOLDAU_ASSERT(sql::parse_timestamp_us(sql::timestamp_text(*us)) == us);
  }
  if (const auto days = sql::parse_date(text)) MOLDAU_ASSERT(sql::parse_date(sql::date_text(*days)) == days);
  if (const auto whole = sql::whole_number(text)) MOLDAU_ASSERT(sql::whole_number(std::to_string(*whole)) == whole);
  static_cast<void>(sql::same_float<float>(text));

  static const sql::time_zone zone = sql::time_zone::find("America/St_Johns").value();
  for (const char* const type :
       {"text", "int8", "bytea", "bit", "money", "date", "timetz", "timestamp", "timestamptz"}) {
    for (const int dimensions : {0, 1, 2}) {
      sql::column of = sql::postgres_column("c", type, "b", 5);
      of.dimensions = dimensions;
      const auto read = sql::read_postgres(text, of, zone);
      if (!read || of.type != sql::column_type::text) continue;
      std::string written;
      sql::append_postgres_text(written, *read, zone);
      MOLDAU_ASSERT(sql::read_postgres(written, of, zone).value() == *read);
    }
  }
  return 0;
}
