// The decoder of MySQL's and MariaDB's binary log. The input is a list of events, each as its type, two bytes of length
// and its body, so that checksums don't stand in the way.

#include <string>
#include <string_view>

#include "cdc_mysql/binary_json.hpp"
#include "cdc_mysql/cells.hpp"
#include "cdc_mysql/compression.hpp"
#include "cdc_mysql/statement.hpp"
#include "cdc_mysql/table_map.hpp"
#include "core/base/assert.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::cdc::mysql {
namespace {

void decode_rows(const event& one, const table_definition& table) {
  std::string rows;
  std::string buffer;
  const auto parsed = parse_rows_event(one, rows);
  if (!parsed || parsed->column_count != table.columns.size()) return;
  for (byte_reader in(parsed->rows); !in.empty();) {
    const std::string_view nulls = in.take((table.columns.size() + 7) / 8);
    for (std::size_t i = 0; in.ok() && i < table.columns.size(); ++i) {
      if (bit_at(nulls, i)) continue;
      const auto got = read_cell(in, table.columns[i], buffer);
      if (!got) return;
      static_cast<void>(parse_cell(got->bytes, table.columns[(i + 1) % table.columns.size()]));
    }
  }
}

void decode_event(const event& one, flavor server, table_definition& table) {
  if (one.type == event_type::table_map) {
    table = parse_table_map(one.body, server).value_or(table_definition{});
    for (column_definition& column : table.columns) column.charset = column.collation == 63 ? "binary" : "utf8mb4";
  } else if (rows_kind_of(one.type)) {
    decode_rows(one, table);
  } else if (is_query_event(one.type)) {
    if (const auto query = parse_query_event(one)) static_cast<void>(classify_statement(*query));
  } else if (is_gtid_event(one.type)) {
    const auto parsed = parse_gtid_event(one);
    if (!parsed || !parsed->id) return;
    gtid_set set;
    set.add(*parsed->id);
    static_cast<void>(set.encode());
  } else if (std::string text; print_binary_json(one.body, text)) {
    MOLDAU_ASSERT(connect::is_utf8(text));
  } else if (const auto set = gtid_set::parse(one.body, server)) {
    MOLDAU_ASSERT(gtid_set::parse(set->text(), server).value().encode() == set->encode());
  }
}

void decode_log(std::string_view bytes, flavor server) {
  table_definition table;
  for (byte_reader in(bytes); !in.empty();) {
    event one{.type = static_cast<event_type>(in.byte())};
    one.body = in.take(in.little_endian(2));
    static_cast<void>(parse_event(one.body, true));
    if (one.type != event_type::transaction_payload) {
      decode_event(one, server, table);
    } else if (auto payload = payload_reader::open(one)) {
      while (const auto inner = payload->next().value_or(std::nullopt)) decode_event(*inner, server, table);
    }
  }
}

}  // namespace
}  // namespace moldau::connectors::cdc::mysql

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
  namespace mysql = moldau::connectors::cdc::mysql;
  for (const mysql::flavor server : {mysql::flavor::mysql, mysql::flavor::mariadb}) {
    mysql::decode_log({reinterpret_cast<const char*>(bytes), size}, server);
  }
  return 0;
}
