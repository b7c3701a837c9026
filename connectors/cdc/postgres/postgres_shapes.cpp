#include "cdc/postgres/postgres_shapes.hpp"

#include <algorithm>

#include "cdc/core/migrations.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::string_view streamed_relation_mark = "+";
constexpr std::string_view streamed_label_mark = "=";

std::string escaped_name(std::string_view name) {
  std::string out;
  for (const char one : name) {
    if (std::string_view(" :.%").contains(one)) {
      out += {'%', "0123456789ABCDEF"[one / 16], "0123456789ABCDEF"[one % 16]};
    } else {
      out += one;
    }
  }
  return out;
}

template <typename Number>
Number take_shape_number(std::string_view& text) {
  return parse<Number>(take_until(text, ':')).value_or(0);
}

}  // namespace

std::string column_hash(std::string_view name) {
  return name_hash(name, column_hash_size);
}

std::vector<std::string_view> split_hashes(std::string_view hashes) {
  std::vector<std::string_view> out;
  for (std::size_t at = 0; at < hashes.size(); at += column_hash_size) {
    out.push_back(hashes.substr(at, column_hash_size));
  }
  return out;
}

bool has_column_hash(std::string_view hashes, std::string_view wanted) {
  for (std::size_t at = 0; at < hashes.size(); at += column_hash_size) {
    if (hashes.substr(at, column_hash_size) == wanted) return true;
  }
  return false;
}

std::string shape_name(const table_id& table) {
  return escaped_name(table.space) + "." + escaped_name(table.name);
}

std::string table_shape::streamed_columns() const {
  std::string out;
  for (const std::string_view one : split_hashes(columns)) {
    if (one != dropped_column_hash && !has_column_hash(generated_columns, one)) out += one;
  }
  return out;
}

void table_shape::add_former_columns(std::string_view hashes) {
  for (const std::string_view one : split_hashes(hashes)) {
    if (one != dropped_column_hash && !has_column_hash(columns + former_columns, one)) former_columns += one;
  }
}

catalog_shapes catalog_shapes::from(std::string_view text) {
  std::string_view header = take_until(text, ' ');
  catalog_shapes out{.table_oid_max = parse<std::uint32_t>(take_until(header, ':'))};
  out.label_oid_max = take_shape_number<std::uint32_t>(header);
  out.publication_version = header;
  while (!text.empty()) {
    std::string_view entry = take_until(text, ' ');
    const std::string name(take_until(entry, ':'));
    const auto oid = take_shape_number<std::uint32_t>(entry);
    if (name == streamed_label_mark) {
      out.labels.push_back({oid, take_shape_number<std::uint32_t>(entry), take_shape_number<std::uint32_t>(entry)});
      continue;
    }
    if (name == streamed_relation_mark) {
      streamed_relation one{.oid = oid};
      for (std::string* part : {&one.name, &one.columns, &one.columns_with_defaults}) *part = take_until(entry, ':');
      out.streamed.push_back(std::move(one));
      continue;
    }
    table_shape& one = out.tables[name] = {.oid = oid};
    for (std::string* part : {&one.file, &one.columns, &one.generated_columns, &one.former_columns, &one.late_columns,
                              &one.types, &one.publication_entries}) {
      *part = take_until(entry, ':');
    }
    one.reported_at = take_shape_number<lsn>(entry);
    one.named_at = take_shape_number<lsn>(entry);
  }
  return out;
}

std::string catalog_shapes::text() const {
  using std::to_string;
  if (!table_oid_max) return {};
  std::string out = join({to_string(*table_oid_max), to_string(label_oid_max), publication_version}, ":");
  for (const auto& [name, one] : tables) {
    out += " " + join({name, to_string(one.oid), one.file, one.columns, one.generated_columns, one.former_columns,
                       one.late_columns, one.types, one.publication_entries, to_string(one.reported_at),
                       to_string(one.named_at)},
                      ":");
  }
  for (const streamed_relation& one : streamed) {
    out += " " + join({std::string(streamed_relation_mark), to_string(one.oid), one.name, one.columns,
                       one.columns_with_defaults},
                      ":");
  }
  for (const streamed_label& one : labels) {
    out += " " +
           join({std::string(streamed_label_mark), to_string(one.table_oid), to_string(one.oid), to_string(one.xmin)},
                ":");
  }
  return out;
}

}  // namespace moldau::connectors::cdc
