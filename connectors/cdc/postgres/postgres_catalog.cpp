#include "cdc/postgres/postgres_catalog.hpp"

#include <limits>

#include "core/values/common_settings.hpp"

namespace moldau::connectors::cdc {

namespace {

constexpr std::uint32_t bpchar_oid = 1042;

struct named_type {
  std::string_view name;
  field_kind kind;
  const char* logical_name = "";
};

constexpr named_type postgres_types[] = {
    {"bool", field_kind::boolean},
    {"int2", field_kind::int16},
    {"int4", field_kind::int32},
    {"int8", field_kind::int64},
    {"oid", field_kind::int64},
    {"float4", field_kind::float32},
    {"float8", field_kind::float64},
    {"numeric", field_kind::decimal},
    {"money", field_kind::decimal},
    {"bit", field_kind::bits},
    {"varbit", field_kind::bits},
    {"bytea", field_kind::bytes},
    {"date", field_kind::date},
    {"time", field_kind::time},
    {"timetz", field_kind::zoned_time},
    {"timestamp", field_kind::timestamp},
    {"timestamptz", field_kind::zoned_timestamp},
    {"interval", field_kind::interval},
    {"point", field_kind::point},
    {"geometry", field_kind::geometry, "Geometry"},
    {"geography", field_kind::geometry, "Geography"},
    {"hstore", field_kind::hstore},
    {"uuid", field_kind::text, "data.Uuid"},
    {"json", field_kind::text, "data.Json"},
    {"jsonb", field_kind::text, "data.Json"},
    {"xml", field_kind::text, "data.Xml"},
    {"ltree", field_kind::text, "data.Ltree"},
    {"tsvector", field_kind::text, "data.Tsvector"},
};
constexpr std::string_view postgres_text_types =
    " text varchar bpchar char name citext inet cidr macaddr macaddr8 int4range int8range numrange tsrange tstzrange "
    "daterange ";
/// The known types that aren't in pg_catalog.
constexpr std::string_view extension_types = " geometry geography hstore ltree citext ";

std::uint32_t oid_in(const std::optional<std::string>& cell) {
  return parse<std::uint32_t>(cell.value_or("")).value_or(0);
}

std::int32_t modifier_in(const std::optional<std::string>& cell) {
  return parse<std::int32_t>(cell.value_or("")).value_or(-1);
}

/// The catalog has a CHAR(n) column's default without the spaces that its rows get.
value padded_default(const value& given, std::size_t length) {
  if (given.is_null()) return given;
  const auto count = static_cast<std::size_t>(
      std::ranges::count_if(given.text(), [](char one) { return (static_cast<unsigned char>(one) & 0xc0U) != 0x80U; }));
  return std::string(given.text()) + std::string(length - std::min(length, count), ' ');
}

result<text_rows> query_attributes(postgres_session& session, std::uint32_t oid) {
  // Django adds a required column with a default, and then drops the default. The field keeps the value that the
  // earlier rows got, so that its schema stays compatible and a sink can add the column.
  return session.query(
      "SELECT attname, atttypid, atttypmod, attnotnull, CASE attgenerated WHEN '' THEN coalesce(pg_get_expr(adbin, "
      "adrelid), CASE WHEN attnotnull AND cardinality(attmissingval::text::text[]) = 1 THEN chr(39) || "
      "replace((attmissingval::text::text[])[1], chr(39), repeat(chr(39), 2)) || chr(39) END) END, "
      "attgenerated <> '' FROM pg_catalog.pg_attribute LEFT JOIN pg_catalog.pg_attrdef ON adrelid = attrelid AND adnum "
      "= attnum WHERE attrelid = " +
      std::to_string(oid) + " AND attnum > 0 AND NOT attisdropped ORDER BY attnum");
}

/// The name that a column of the catalog has in `described`. It differs if the column has been renamed since: then the
/// column in its place has the same type, and a name that the catalog no longer has.
std::string name_in(const relation& described, const text_rows& attributes, const std::string& name) {
  if (std::ranges::find(described.columns, name, &relation_column::name) != described.columns.end()) return name;
  auto old = described.columns.begin();
  for (auto row = attributes.begin(); row != attributes.end() && old != described.columns.end(); ++row) {
    if ((*row)[5] == "t") continue;
    if ((*row)[0] != name && (*row)[0] != old->name) break;
    const bool is_gone = std::ranges::none_of(attributes, [&](const auto& each) { return each[0] == old->name; });
    if ((*row)[0] == name) return is_gone && oid_in((*row)[1]) == old->type_oid ? old->name : name;
    ++old;
  }
  return name;
}

}  // namespace

result<postgres_catalog::resolved_type> postgres_catalog::resolve_named(const std::string& name,
                                                                        std::int32_t modifier) {
  const settings& all = setup_.options.all;
  resolved_type out;
  const auto* const known = std::ranges::find(postgres_types, name, &named_type::name);
  const bool is_plain_text = name == "text" || name == "varchar" || name == "bpchar";
  const std::string postgres_type =
      values::common::is_on(all, values::common::typed_values) && !is_plain_text ? name : "";
  out.type.postgres_type = postgres_type;
  if (is_plain_text && modifier > 4) out.type.precision = modifier - 4;
  // SQL then compares such text without its spaces.
  if (name == "bpchar" && modifier > 4 && values::common::is_on(all, values::common::typed_values))
    out.type.postgres_type = "CHAR(" + std::to_string(modifier - 4) + ")";
  if (known == std::end(postgres_types)) {
    if (postgres_text_types.contains(" " + name + " ") || !all.has("include.unknown.datatypes")) return out;
    out.type.kind = all.flag("include.unknown.datatypes") ? field_kind::bytes : field_kind::omitted;
    out.form.is_opaque = true;
    return out;
  }
  if (name == "varbit" && is_set_to(all, "varbit.handling.mode", "string")) return out;
  if (name == "bit" && modifier != 1 && !postgres_type.empty()) {
    out.type.postgres_type = "varbit";
    return out;
  }
  out.form.loses_length = name == "varbit";
  field_type& type = out.type;
  type = {.kind = known->kind, .logical_name = known->logical_name, .postgres_type = postgres_type};
  if (name == "money") {
    type.scale = static_cast<std::int32_t>(all.integer("money.fraction.digits"));
    MOLDAU_TRY_ASSIGN(const std::string scale, session_.query_text("SELECT scale(1::money::numeric)"));
    out.form.money_scale = parse<std::int32_t>(scale).value_or(2);
  } else if (name == "numeric" && modifier < 4) {
    type.kind = field_kind::variable_decimal;
  } else if (name == "numeric") {
    // The scale has eleven bits with a sign.
    type.precision = ((modifier - 4) >> 16) & 0xffff;
    type.scale = (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400;
  } else if (type.kind == field_kind::bits) {
    type.precision = modifier < 0 ? std::numeric_limits<std::int32_t>::max() : modifier;
    if (modifier == 1) type.kind = field_kind::boolean;
  } else if (type.kind >= field_kind::time && type.kind <= field_kind::zoned_timestamp) {
    type.scale = modifier < 0 ? 6 : modifier;
  }
  return out;
}

result<postgres_catalog::resolved_type> postgres_catalog::resolve(std::uint32_t oid, std::int32_t modifier) {
  text_rows rows = builtin_types_.contains(oid) ? builtin_types_[oid] : text_rows();
  if (rows.empty()) {
    MOLDAU_TRY_ASSIGN(rows, session_.query("SELECT typname, typtype, typbasetype, typtypmod, CASE typoutput::text WHEN "
                                           "'array_out' THEN typelem END, typdelim, enumlabel, typnamespace = "
                                           "'pg_catalog'::regnamespace FROM pg_catalog.pg_type t "
                                           "LEFT JOIN pg_catalog.pg_enum ON enumtypid = t.oid WHERE t.oid = " +
                                           std::to_string(oid) + " ORDER BY enumsortorder"));
    if (oid < first_user_oid) builtin_types_[oid] = rows;
  }
  // The type has been dropped since the change.
  if (rows.empty()) return resolved_type();
  const auto& row = rows[0];
  if (row[1] == "d") return resolve(oid_in(row[2]), modifier_in(row[3]));
  if (row[1] == "e") {
    resolved_type out{.type = {.logical_name = "data.Enum"}};
    for (const auto& one : rows) out.type.labels.push_back(one[6].value_or(""));
    return out;
  }
  if (!row[4]) {
    // Any schema may have its own "date" or "geometry", and each table is a type. Only extensions add base types.
    const std::string name = row[0].value_or("");
    const bool is_known = row[7] == "t" || (row[1] == "b" && extension_types.contains(" " + name + " "));
    return resolve_named(is_known ? name : "", modifier);
  }
  MOLDAU_TRY_ASSIGN(resolved_type element, resolve(oid_in(row[4]), modifier));
  // An array of a domain over an array counts as unknown, like an array of unknown elements.
  if (element.type.is_array || element.form.is_opaque) return resolve_named("", modifier);
  element.type.is_array = true;
  element.form.delimiter = row[5].value_or(",").at(0);
  return element;
}

result<relation> postgres_catalog::current_relation(const table_id& id, std::uint32_t oid) {
  MOLDAU_TRY_ASSIGN(const text_rows attributes, query_attributes(session_, oid));
  relation out{.id = id, .oid = oid, .identity = 'f'};
  for (const auto& one : attributes) {
    const std::string name = one[0].value_or("");
    if (one[5] != "t") {
      out.columns.push_back(
          {.name = name, .type_oid = oid_in(one[1]), .modifier = modifier_in(one[2]), .is_identity = true});
      continue;
    }
    MOLDAU_TRY_ASSIGN(const bool is_wanted, setup_.options.columns.admits(id.text() + "." + name));
    if (is_wanted) {
      setup_.warn("The generated column " + id.text() + "." + name +
                  " is left out, because PostgreSQL doesn't stream it");
    }
  }
  return out;
}

/// The primary key, else the replica identity's index, else the first unique index.
result<std::vector<std::string>> postgres_catalog::key_of(const relation& described, const text_rows& attributes,
                                                          bool& is_deferrable) {
  MOLDAU_TRY_ASSIGN(
      const text_rows rows,
      session_.query("SELECT attname, i.indimmediate FROM (SELECT indrelid, indkey, indnkeyatts, indimmediate FROM "
                     "pg_catalog.pg_index WHERE indrelid = " +
                     std::to_string(described.oid) +
                     " AND indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL ORDER BY indisprimary "
                     "DESC, indisreplident DESC, indexrelid::regclass::text LIMIT 1) i, unnest(i.indkey::int2[]) WITH "
                     "ORDINALITY k(number, place), pg_catalog.pg_attribute WHERE attrelid = i.indrelid AND attnum = "
                     "k.number AND k.place <= i.indnkeyatts ORDER BY k.place"));
  is_deferrable = !rows.empty() && rows[0][1] == "f";
  if (is_deferrable) {
    setup_.warn("The key of " + described.id.text() +
                " is deferrable. When a row gives up a key that its transaction has also given to a row, the remaining "
                "row is read from the table and sent again");
  }
  std::vector<std::string> key;
  key.reserve(rows.size());
  for (const auto& one : rows) key.push_back(name_in(described, attributes, one[0].value_or("")));
  std::vector<std::string> identity;
  for (const relation_column& one : described.columns) {
    if (one.is_identity && described.identity != 'f') identity.push_back(one.name);
  }
  // The stream knows best which primary key the table had.
  if (described.identity == 'd' && !identity.empty())
    return std::ranges::is_permutation(key, identity) ? key : identity;
  const bool has_all_columns = std::ranges::all_of(key, [&](const std::string& name) {
    return std::ranges::find(described.columns, name, &relation_column::name) != described.columns.end();
  });
  if (has_all_columns && !key.empty()) return key;
  if (!key.empty() && identity.empty()) {
    MOLDAU_TRY(setup_.unprocessable("The key of " + described.id.text() + " is now (" + join(key) +
                                    "), and the rows that are being read don't have all of these columns"));
  }
  return identity;
}

result<postgres_table> postgres_catalog::describe(relation described, std::vector<table_id> captured_through) {
  MOLDAU_TRY_ASSIGN(const text_rows attributes, query_attributes(session_, described.oid));
  postgres_table out;
  table_description description{.id = described.id, .captured_through = std::move(captured_through)};
  MOLDAU_TRY_ASSIGN(description.key, key_of(described, attributes, out.has_deferrable_key));
  for (const relation_column& one : described.columns) {
    MOLDAU_TRY_ASSIGN(resolved_type resolved, resolve(one.type_oid, one.modifier));
    table_column column{.name = one.name, .converter = {std::move(resolved.type), setup_.options.modes}};
    // Primary keys and replica identity indexes have no nulls.
    column.is_nullable = !one.is_identity || described.identity == 'f';
    const auto current = std::ranges::find_if(
        attributes, [&](const auto& row) { return row[0] == one.name && oid_in(row[1]) == one.type_oid; });
    if (current != attributes.end()) {
      column.is_nullable = column.is_nullable && (*current)[3] != "t";
      const std::string expression = (*current)[4].value_or("");
      column.default_value = postgres_default(expression, column.converter, resolved.form);
      if (one.type_oid == bpchar_oid && one.modifier > 4 && expression.starts_with('\'')) {
        column.default_value = padded_default(column.default_value, static_cast<std::size_t>(one.modifier - 4));
      }
      // In a nullable column, converters would write the default where the row has NULL.
      if (column.default_value.is_null() && !column.is_nullable) {
        column.default_value = required_column_default(expression, column.converter, resolved.form);
      }
    }
    description.columns.push_back(std::move(column));
    out.forms.push_back(resolved.form);
  }
  MOLDAU_TRY_ASSIGN(out.captured, captured_table::make(std::move(description), setup_));
  for (std::size_t i = 0; i < described.columns.size(); ++i) {
    if (!out.forms[i].loses_length || !out.captured->needs(i)) continue;
    out.captured->warn_of_replacement(i,
                                      "is a varbit, and is sent as a number without its length: 0010 equals 10. "
                                      "varbit.handling.mode=string keeps it");
  }
  out.described = std::move(described);
  return out;
}

}  // namespace moldau::connectors::cdc
