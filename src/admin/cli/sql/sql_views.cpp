#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/services/connect_transport.hpp"
#include "admin/cli/sql/view_commands.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/operations/json.hpp"
#include "sql/views/statements/view_commands.hpp"

namespace moldau::cli {
namespace {

struct first_text_sink final : sql::result_sink {
  bool wants_text() const override { return true; }
  result<void> begin(const std::vector<std::string>&) override { return {}; }
  result<void> write(std::span<const connect::value> row) override {
    text = row.front().text();
    return {};
  }
  result<void> finish() override { return {}; }

  std::string text;
};

views::view_connectors open_view_connectors(const context& in, const connector_arguments& worker) {
  return {
      worker.worker,
      [&](const std::string& verb, const std::string& target, const nlohmann::json& body) -> result<nlohmann::json> {
        MOLDAU_TRY_ASSIGN(const http::response response,
                          make_worker_transport(in, worker)({.verb = verb,
                                                             .target = target,
                                                             .body = body.is_null() ? "" : operations::json_text(body),
                                                             .timeout_ms = in.timeout_ms}));
        return nlohmann::json::parse(response.body, nullptr, false);
      }};
}

}  // namespace

result<views::view_query> make_view_query(const view_session& with, const std::string& text) {
  first_text_sink zone;
  MOLDAU_TRY_ASSIGN(const sql::statement asked, with.session.parse("SELECT current_setting('TimeZone')", with.stop));
  MOLDAU_TRY(with.session.run(asked, zone, with.stop));
  return views::make_view_query(with.reading, text, zone.text);
}

result<void> run_view_statement(const view_session& with, const std::string& text) {
  if (with.arguments.into || with.arguments.output == "parquet" || with.arguments.follows)
    return fail(errc::invalid_argument, "--into, --follow and --output parquet are for queries");
  MOLDAU_TRY_ASSIGN(views::view_statement statement, views::parse_view_statement(text));
  MOLDAU_TRY_ASSIGN(const views::view_query query, make_view_query(with, statement.query));
  MOLDAU_TRY_ASSIGN(const client::properties registry, with.in.registry_properties());
  const views::view_connectors connectors = open_view_connectors(with.in, with.arguments.connect);
  with.printer.begin_statement();
  return views::run_view_statement(
      {.reading = with.reading,
       .connectors = connectors,
       .printer = with.printer,
       .registry_url = registry.at("schema.registry.url"),
       .time_zone = query.time_zone,
       .has_time_zone = with.has_time_zone || query.time_zone != "UTC",
       .timeout_ms = with.in.timeout_ms,
       .stop = with.stop,
       .define =
           [&](const sql::read_options& reading, client::admin& admin, const views::view_query& asked) {
             return views::define_view(reading, admin, asked, io::wall_ms(), with.stop);
           },
       .note = [](const std::string& sentence) { io::note(printable(sentence)); },
       .steady_ns = io::steady_ns,
       .sleep_until_ns = io::sleep_until_ns},
      std::move(statement));
}

}  // namespace moldau::cli
