#include "views/statements/view_config_check.hpp"

#include <utility>

#include "moldau/connect/config.hpp"
#include "sql/names.hpp"
#include "views/runner/replacement.hpp"

namespace moldau::views {
namespace {

result<void> plan_configured_view(sql::read_options reading, client::admin& admin,
                                  const std::map<std::string, std::string>& config, std::int64_t now_ms) {
  const auto text = [&](const char* name, std::string_view fallback = "") {
    const auto found = config.find(name);
    return std::string(found == config.end() ? fallback : connect::detail::trim(found->second));
  };
  const std::string name = text("view.name");
  const view_query query{.text = text("view.query"),
                         .time_zone = text("view.time.zone", "UTC"),
                         .key_type = text("view.key.type", "auto"),
                         .value_type = text("view.value.type", "auto"),
                         .samples_all = sql::fold_case(text("view.sample.all")) == "true"};
  // Only the worker can resolve a config provider.
  if (name.empty() || name.contains("${") || query.text.contains("${")) return {};
  sql::read_context reads(reading, {});
  MOLDAU_TRY_ASSIGN(const auto stored, read_stored_view(reads, admin, name, client::isolation::read_committed));
  const std::int64_t revision = connect::detail::parse<std::int64_t>(text("view.revision")).value_or(0);
  const bool is_forced = stored && revision > stored->definition.revision;
  if (stored && !is_forced && stored->definition.query == query) return {};

  bool has_doubts = false;
  reading.on_warning = [&](std::string_view warning) { has_doubts |= warning.contains("registry"); };
  const auto planned = define_view(std::move(reading), admin, query, now_ms, {});
  // The worker may have another schema registry.
  if (!planned && (has_doubts || planned.error().message.contains("registry"))) return {};
  MOLDAU_TRY(planned);
  MOLDAU_TRY_ASSIGN(const bool has_records, check_result_topic(admin, name, stored));
  if (!stored || (!is_forced && has_same_plan(stored->definition, *planned))) return {};
  if (has_records) MOLDAU_TRY(check_replacement(name, stored->definition, *planned));
  MOLDAU_TRY(check_cycle(reads, admin, name, *planned));
  return is_forced ? result<void>() : check_history(admin, name, *stored, *planned);
}

}  // namespace

result<void> check_view_config(sql::read_options reading, client::admin& admin,
                               const std::map<std::string, std::string>& config, std::int64_t now_ms) {
  auto done = plan_configured_view(std::move(reading), admin, config, now_ms);
  if (done || done.error().code != errc::invalid_request) return {};
  return done;
}

}  // namespace moldau::views
