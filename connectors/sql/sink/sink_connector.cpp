// The SQL sink's connector: its declaration, and the stored positions for previews and for changes of offsets.

#include "sql/sink/sink.hpp"

#include "common/sink_inspection.hpp"

namespace moldau::connectors::sql {

namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

}  // namespace

connect::sink_declaration sql_sink::declare(const connect::settings& given) {
  const std::string_view url = given.text("connection.url");
  const bool has_chosen_times = url.contains("date_class=") || url.contains("date_precision=");
  const auto [plain, options] = sink_modes::from(given);
  return {.rows = row_need::preferred,
          .style = url.contains("jdbc:sqlite:") && !has_chosen_times ? value_style::text_times : value_style::unchanged,
          .bytes = raw_values::refused,
          .table = plain.creates || plain.evolves ? table_origin::created_by_sink : table_origin::created_by_user,
          .upserts = options.mode != insert_mode::insert && options.keys != key_mode::kafka,
          .allows_preview = true,
          .applies_truncations = options.truncates};
}

result<void> sql_sink::start(const settings& with, connector_context& context) {
  if (!context.is_preview()) return connector::start(with, context);
  const sink_inspection inspection(context);
  inspection.offer_dry_run();
  const std::string name = offsets_table_name(with);
  if (name.empty()) return {};
  MOLDAU_TRY_ASSIGN(const access to, access_from(with));
  MOLDAU_TRY_ASSIGN(const auto database, sql::open(to));
  MOLDAU_TRY_ASSIGN(const auto columns, database->columns(database->table_from(name)));
  if (columns.empty()) return {};
  const offset_table table(std::string(with.text("name")), database->table_from(name));
  MOLDAU_TRY_ASSIGN(const auto stored, table.load_all(*database));
  for (const auto& [place, position] : stored) inspection.add_position(place.first, place.second, position.next);
  return {};
}

result<bool> sql_sink::alter_offsets(const settings& with, std::span<const topic_offset> offsets) {
  const std::string name = offsets_table_name(with);
  if (name.empty()) return true;
  MOLDAU_TRY_ASSIGN(access to, access_from(with));
  to.may_create = true;
  MOLDAU_TRY_ASSIGN(const auto database, sql::open(to));
  offset_table table(std::string(with.text("name")), database->table_from(name));
  MOLDAU_TRY(table.prepare(*database));
  for (const topic_offset& one : offsets) {
    MOLDAU_TRY(table.set(*database, {one.topic, one.partition}, one.offset));
  }
  return true;
}

}  // namespace moldau::connectors::sql
