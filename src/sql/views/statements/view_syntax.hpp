#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

/// The statements for materialized views, which DuckDB doesn't parse.
namespace moldau::views {

struct view_statement {
  enum class verb : std::uint8_t { create, drop, show, explain };

  verb kind = verb::show;
  std::string name = {};
  /// Those of `name(a, b)`.
  std::vector<std::string> column_names = {};
  /// Empty for the `EXPLAIN` of an existing view.
  std::string query = {};
  /// Those of `WITH (...)`.
  std::map<std::string, std::string> properties = {};
  bool replaces = false;
  /// `IF EXISTS` or `IF NOT EXISTS`.
  bool is_conditional = false;
  bool deletes_topic = false;
  /// Whether `DROP` also drops the views that depend on this one.
  bool cascades = false;
};

[[nodiscard]] bool is_view_statement(std::string_view text);
/// Whether it is a `SET` or `RESET` of the time zone.
[[nodiscard]] bool sets_time_zone(std::string_view text);
/// Errors: `invalid_request`, with the statement's grammar.
[[nodiscard]] result<view_statement> parse_view_statement(std::string_view text);

/// The connector's configuration for each `CREATE MATERIALIZED VIEW` of a script. Nothing if it has no such statement.
/// Errors: `invalid_request` if it has other statements too, or a wrong one.
[[nodiscard]] result<std::vector<std::map<std::string, std::string>>> read_view_script(std::string_view text);

/// Adds our spelling to the error of a statement that has ksqlDB's, Flink's or Materialize's.
[[nodiscard]] result<void> translate_ksql(std::string_view text, result<void> outcome);

}  // namespace moldau::views
