#include "sql/serve/query/pg_catalog.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "sql/serve/postgres/settings.hpp"
#include "sql/serve/postgres/types.hpp"

namespace moldau::serve {
namespace {

struct catalog_definition {
  std::string_view name;
  std::string_view body;
};

constexpr std::string_view catalog_types[] = {"name", "regclass", "regtype", "regproc", "regnamespace"};

/// Every view and topic is an ordinary table of the schema `public`, without constraints or indexes.
constexpr catalog_definition catalog_views[] = {
    {"pg_namespace", R"sql(SELECT oid::BIGINT AS oid, nspname, 10::BIGINT AS nspowner, NULL::VARCHAR[] AS nspacl
        FROM (VALUES (11, 'pg_catalog'), (2200, 'public'), (13000, 'information_schema')) t(oid, nspname))sql"},
    {"pg_roles", R"sql(SELECT 10::BIGINT AS oid, 'moldau' AS rolname, false AS rolsuper, true AS rolinherit,
        false AS rolcreaterole, false AS rolcreatedb, true AS rolcanlogin, false AS rolreplication, -1 AS rolconnlimit,
        NULL::TIMESTAMPTZ AS rolvaliduntil, false AS rolbypassrls)sql"},
    {"pg_database", R"sql(SELECT 5::BIGINT AS oid, 'moldau' AS datname, 10::BIGINT AS datdba, 6 AS encoding,
        'c' AS datlocprovider, false AS datistemplate, true AS datallowconn, 'C' AS datcollate, 'C' AS datctype,
        NULL::VARCHAR AS daticulocale, NULL::VARCHAR[] AS datacl)sql"},
    {"pg_am", "SELECT 2::BIGINT AS oid, 'heap' AS amname, 't' AS amtype"},
    {"pg_type",
     R"sql(SELECT oid, typname, 11::BIGINT AS typnamespace, 10::BIGINT AS typowner, typlen::SMALLINT AS typlen,
        'b' AS typtype, if(typelem = 0, 'U', 'A') AS typcategory, true AS typisdefined, ',' AS typdelim,
        0::BIGINT AS typrelid, typelem, typarray, if(typelem = 0, typname || 'in', 'array_in') AS typinput,
        false AS typnotnull, 0::BIGINT AS typbasetype, -1 AS typtypmod, 0 AS typndims, 0::BIGINT AS typcollation,
        NULL::VARCHAR AS typdefault FROM moldau_types)sql"},
    {"pg_class", R"sql(SELECT id AS oid, name AS relname, 2200::BIGINT AS relnamespace, 0::BIGINT AS reltype,
        0::BIGINT AS reloftype, 10::BIGINT AS relowner, 2::BIGINT AS relam, 0::BIGINT AS reltablespace, 0 AS relpages,
        -1::FLOAT AS reltuples, 0::BIGINT AS reltoastrelid, false AS relhasindex, false AS relisshared,
        'p' AS relpersistence, 'r' AS relkind, 0::SMALLINT AS relchecks, false AS relhasrules, false AS relhastriggers,
        false AS relhassubclass, false AS relrowsecurity, false AS relforcerowsecurity, true AS relispopulated,
        'd' AS relreplident, false AS relispartition, NULL::VARCHAR[] AS relacl, NULL::VARCHAR[] AS reloptions,
        NULL::VARCHAR AS relpartbound FROM moldau_relations)sql"},
    {"pg_attribute", R"sql(SELECT relation AS attrelid, name AS attname, type AS atttypid, -1 AS attstattarget,
        typlen::SMALLINT AS attlen, number::SMALLINT AS attnum, (typelem <> 0)::INTEGER AS attndims,
        modifier::INTEGER AS atttypmod, 'p' AS attstorage, '' AS attcompression, false AS attnotnull, false AS atthasdef,
        '' AS attidentity, '' AS attgenerated, false AS attisdropped, true AS attislocal, 0::BIGINT AS attcollation,
        NULL::VARCHAR[] AS attacl, NULL::VARCHAR[] AS attoptions
        FROM moldau_columns JOIN moldau_types ON type = oid)sql"},
    {"pg_tables", R"sql(SELECT 'public' AS schemaname, name AS tablename, 'moldau' AS tableowner,
        NULL::VARCHAR AS tablespace, false AS hasindexes, false AS hasrules, false AS hastriggers, false AS rowsecurity
        FROM moldau_relations)sql"},
};

constexpr catalog_definition information_views[] = {
    {"schemata", "SELECT 'moldau' AS catalog_name, nspname AS schema_name, 'moldau' AS schema_owner FROM pg_namespace"},
    {"tables", R"sql(SELECT 'moldau' AS table_catalog, 'public' AS table_schema, name AS table_name,
        'BASE TABLE' AS table_type, 'NO' AS is_insertable_into FROM moldau_relations)sql"},
    {"columns", R"sql(SELECT 'moldau' AS table_catalog, 'public' AS table_schema, r.name AS table_name,
        c.name AS column_name, number::INTEGER AS ordinal_position, NULL::VARCHAR AS column_default, 'YES' AS is_nullable,
        if(typelem = 0, sql_name, 'ARRAY') AS data_type, NULL::INTEGER AS character_maximum_length,
        if(modifier > 0, (modifier - 4) >> 16, NULL)::INTEGER AS numeric_precision,
        if(modifier > 0, (modifier - 4) & 65535, NULL)::INTEGER AS numeric_scale, 'pg_catalog' AS udt_schema,
        typname AS udt_name, 'NO' AS is_identity, 'NEVER' AS is_generated, 'NO' AS is_updatable
        FROM moldau_columns c JOIN moldau_relations r ON relation = id JOIN moldau_types ON type = oid)sql"},
    {"views",
     "SELECT table_catalog, table_schema, table_name, '' AS view_definition FROM moldau_information.tables LIMIT 0"},
    {"table_constraints", R"sql(SELECT '' AS constraint_catalog, '' AS constraint_schema, '' AS constraint_name,
        '' AS table_catalog, '' AS table_schema, '' AS table_name, '' AS constraint_type LIMIT 0)sql"},
    {"key_column_usage", R"sql(SELECT * EXCLUDE (constraint_type), '' AS column_name, 0 AS ordinal_position
        FROM moldau_information.table_constraints)sql"},
};

/// Tables without rows. Each column has a letter for its type: id, boolean, text, list of ids, list of texts.
constexpr catalog_definition empty_tables[] = {
    {"pg_attrdef", "i:oid i:adrelid i:adnum t:adbin"},
    {"pg_collation", "i:oid t:collname i:collnamespace"},
    {"pg_constraint",
     "i:oid t:conname i:connamespace t:contype b:condeferrable b:condeferred b:convalidated i:conrelid i:contypid "
     "i:conindid i:conparentid i:confrelid t:confupdtype t:confdeltype t:confmatchtype b:connoinherit I:conkey "
     "I:confkey t:conbin"},
    {"pg_description", "i:objoid t:classoid i:objsubid t:description"},
    {"pg_enum", "i:oid i:enumtypid i:enumsortorder t:enumlabel"},
    {"pg_extension", "i:oid t:extname t:extversion i:extnamespace"},
    {"pg_index",
     "i:indexrelid i:indrelid i:indnatts i:indnkeyatts b:indisunique b:indnullsnotdistinct b:indisprimary "
     "b:indisexclusion b:indimmediate b:indisclustered b:indisvalid b:indcheckxmin b:indisready b:indislive "
     "b:indisreplident I:indkey I:indcollation I:indclass I:indoption t:indexprs t:indpred"},
    {"pg_indexes", "t:schemaname t:tablename t:indexname t:tablespace t:indexdef"},
    {"pg_inherits", "i:inhrelid i:inhparent i:inhseqno b:inhdetachpending"},
    {"pg_matviews", "t:schemaname t:matviewname t:matviewowner t:definition"},
    {"pg_opclass", "i:oid i:opcmethod t:opcname i:opcnamespace i:opcintype b:opcdefault"},
    {"pg_policy", "i:oid t:polname i:polrelid t:polcmd b:polpermissive I:polroles t:polqual t:polwithcheck"},
    {"pg_proc", "i:oid t:proname i:pronamespace t:prokind i:prorettype I:proargtypes"},
    {"pg_publication", "i:oid t:pubname b:puballtables"},
    {"pg_publication_namespace", "i:oid i:pnpubid i:pnnspid"},
    {"pg_publication_rel", "i:oid i:prpubid i:prrelid t:prqual I:prattrs"},
    {"pg_range", "i:rngtypid i:rngsubtype i:rngmultitypid"},
    {"pg_sequence", "i:seqrelid i:seqtypid i:seqstart i:seqincrement i:seqmax i:seqmin i:seqcache b:seqcycle"},
    {"pg_statistic_ext", "i:oid i:stxrelid t:stxname i:stxnamespace i:stxstattarget I:stxkeys T:stxkind"},
    {"pg_tablespace", "i:oid t:spcname"},
    {"pg_views", "t:schemaname t:viewname t:viewowner t:definition"},
};

/// A subquery here has columns whose names no argument uses, or it would capture that argument.
constexpr catalog_definition catalog_macros[] = {
    {"moldau_relation_id", R"sql((given) AS (SELECT moldau_id FROM moldau_relations moldau_r(moldau_id, moldau_name)
        WHERE moldau_name = given))sql"},
    {"moldau_current_setting", "(x) AS x"},
    {"moldau_current_database", "(x) AS x"},
    {"moldau_current_catalog", "(x) AS x"},
    {"moldau_current_user", "(x) AS x"},
    {"moldau_session_user", "(x) AS x"},
    // SQLAlchemy passes this name as a parameter.  The session has filled in those that are constants.
    {"current_setting", R"sql((x) AS if(x = 'default_table_access_method', 'heap',
        (SELECT value FROM duckdb_settings() moldau_s(moldau_name) WHERE moldau_name = x)))sql"},
    {"current_schema", "() AS 'public'"},
    {"current_schemas", "(implicit) AS if(implicit, ['pg_catalog', 'public'], ['public'])"},
    {"format_type", R"sql((given, modifier) AS replace(
        (SELECT moldau_text FROM moldau_type_names WHERE moldau_id = given), 'numeric', 'numeric' ||
        if(modifier > 0, format('({},{})', (modifier - 4) >> 16, (modifier - 4) & 65535), '')))sql"},
    {"to_regtype", "(given) AS (SELECT moldau_id FROM moldau_type_names WHERE given IN (moldau_name, moldau_text))"},
    {"to_regclass", R"sql((given) AS (SELECT moldau_name FROM moldau_relations moldau_r(moldau_id, moldau_name)
        WHERE given IN (moldau_name, 'public.' || moldau_name)))sql"},
    {"quote_ident",
     R"sql((x) AS if(regexp_full_match(x, '[a-z_][a-z0-9_]*'), x, '"' || replace(x, '"', '""') || '"'))sql"},
    {"json_object_agg", "(k, v) AS to_json(map(list(k::TEXT), list(v)))"},
    {"make_interval", R"sql((years := 0, months := 0, weeks := 0, days := 0, hours := 0, mins := 0, secs := 0) AS
        to_years(years::INT) + to_months(months::INT) + to_weeks(weeks::INT) + to_days(days::INT) + to_hours(hours::INT)
        + to_minutes(mins::INT) + to_seconds(secs::FLOAT8))sql"},
    {"width_bucket", R"sql((x, low, high, buckets) AS if(x IS NULL, NULL,
        least(greatest(floor((x - low) * buckets::FLOAT8 / (high - low)) + 1, 0), buckets + 1))::INT)sql"},
    // Superset writes the bounds of a time range so.
    {"to_date", "(x, pattern) AS if(pattern = 'YYYY-MM-DD', x, error('strptime takes other patterns'))::DATE"},
    {"to_timestamp", R"sql((x) AS system.main.to_timestamp(x), (x, pattern) AS if(
        pattern IN ('YYYY-MM-DD HH24:MI:SS', 'YYYY-MM-DD HH24:MI:SS.US'), x,
        error('strptime takes other patterns'))::TIMESTAMPTZ)sql"},
    {"array_lower", "(x, dimension) AS if(len(x) > 0, 1, NULL)"},
    {"array_upper", "(x, dimension) AS nullif(len(x), 0)"},
    {"set_config", "(name, value, is_local) AS if(name = 'jit', value, error('use SET instead of set_config'))"},
    {"pg_advisory_unlock_all", "() AS ''"},
    {"pg_backend_pid", "() AS 0"},
    {"pg_is_in_recovery", "() AS false"},
    {"pg_encoding_to_char", "(x) AS 'UTF8'"},
    {"pg_get_userbyid", "(x) AS 'moldau'"},
    {"pg_table_is_visible", "(x) AS true"},
    {"pg_type_is_visible", "(x) AS true"},
    {"pg_collation_is_visible", "(x) AS true"},
    {"pg_relation_is_publishable", "(x) AS false"},
    {"pg_table_size", "(x) AS NULL::BIGINT"},
    {"pg_get_expr", "(x, y) AS NULL::VARCHAR, (x, y, z) AS NULL::VARCHAR"},
    {"pg_get_indexdef", "(x) AS NULL::VARCHAR, (x, y, z) AS NULL::VARCHAR"},
    {"pg_get_constraintdef", "(x) AS NULL::VARCHAR, (x, y) AS NULL::VARCHAR"},
    {"pg_get_viewdef", "(x) AS NULL::VARCHAR, (x, y) AS NULL::VARCHAR"},
    {"pg_get_serial_sequence", "(x, y) AS NULL::VARCHAR"},
    {"pg_get_statisticsobjdef_columns", "(x) AS NULL::VARCHAR"},
    {"obj_description", "(x) AS NULL::VARCHAR, (x, y) AS NULL::VARCHAR"},
    {"col_description", "(x, y) AS NULL::VARCHAR"},
};

std::string define_empty_table(const catalog_definition& of) {
  std::vector<std::string> columns;
  for (const auto part : std::views::split(of.body, ' ')) {
    const std::string_view column(part);
    const char letter = static_cast<char>(column[0] | 0x20);
    columns.push_back(fmt::format("NULL::{}{} AS {}",
                                  letter == 'i'   ? "BIGINT"
                                  : letter == 'b' ? "BOOLEAN"
                                                  : "VARCHAR",
                                  letter == column[0] ? "" : "[]", column.substr(2)));
  }
  return fmt::format("CREATE OR REPLACE TEMP VIEW {} AS SELECT {} WHERE false", of.name, fmt::join(columns, ", "));
}

std::string define_types() {
  std::vector<std::string> rows;
  for (const postgres::type_entry& one : postgres::list_types()) {
    rows.push_back(
        fmt::format("({0}::BIGINT, '{2}', '{3}', {4}, 0::BIGINT, {1}::BIGINT), ({1}, '_{2}', '{3}[]', -1, {0}, 0)",
                    one.oid, one.array_oid, one.name, one.sql_name, one.size_bytes));
  }
  return fmt::format(
      "CREATE OR REPLACE TEMP VIEW moldau_types AS FROM (VALUES {}) t(oid, typname, sql_name, typlen, typelem, "
      "typarray)",
      fmt::join(rows, ", "));
}

}  // namespace

bool is_catalog_table(std::string_view name) {
  return name.starts_with("pg_") && (std::ranges::contains(catalog_views, name, &catalog_definition::name) ||
                                     std::ranges::contains(empty_tables, name, &catalog_definition::name));
}

bool is_catalog_function(std::string_view name) {
  return name == "version" || std::ranges::contains(catalog_types, name) ||
         std::ranges::contains(catalog_macros, name, &catalog_definition::name);
}

std::vector<std::string> list_catalog_definitions() {
  std::vector<std::string> out = {
      define_types(),
      "CREATE OR REPLACE TEMP VIEW moldau_type_names(moldau_id, moldau_name, moldau_text) AS FROM moldau_types",
      fmt::format("CREATE SCHEMA IF NOT EXISTS {}", information_schema_name),
      fmt::format("CREATE OR REPLACE TEMP VIEW moldau_relations AS FROM topic('{}')", relations_table_name),
      fmt::format("CREATE OR REPLACE TEMP VIEW moldau_columns AS FROM topic('{}')", columns_table_name),
      fmt::format("CREATE OR REPLACE TEMP MACRO version() AS 'PostgreSQL {} (moldau)'", postgres::server_version)};
  for (const std::string_view name : catalog_types)
    out.push_back(fmt::format("CREATE OR REPLACE TEMP TYPE {} AS VARCHAR", name));
  for (const auto& [name, body] : catalog_macros)
    out.push_back(fmt::format("CREATE OR REPLACE TEMP MACRO \"{}\"{}", name, body));
  for (const auto& [name, body] : catalog_views)
    out.push_back(fmt::format("CREATE OR REPLACE TEMP VIEW {} AS {}", name, body));
  for (const catalog_definition& table : empty_tables) out.push_back(define_empty_table(table));
  for (const auto& [name, body] : information_views)
    out.push_back(fmt::format("CREATE OR REPLACE VIEW {}.{} AS {}", information_schema_name, name, body));
  return out;
}

std::string_view replace_driver_query(std::string_view text) {
  // asyncpg asks for the items of array types. There are no domains, ranges or composite types to follow.
  if (!text.starts_with("WITH RECURSIVE typeinfo_tree(")) return text;
  return R"sql(SELECT t.oid, 'pg_catalog' AS ns, t.typname AS name, 'b' AS kind, NULL::BIGINT AS basetype,
      t.typelem AS elemtype, if(t.typelem = 0, NULL, ',') AS elemdelim, NULL::BIGINT AS range_subtype,
      NULL::VARCHAR AS attrtypoids, NULL::VARCHAR AS attrnames, (t.typelem = 0)::INTEGER AS depth,
      NULL::VARCHAR AS basetype_name, NULL::VARCHAR AS elemtype_name, NULL::VARCHAR AS range_subtype_name
      FROM pg_type t WHERE list_contains($1, t.oid) OR list_contains($1, t.typarray) ORDER BY depth DESC)sql";
}

}  // namespace moldau::serve
