#include "sql/views/statements/view_config_check.hpp"

#include <utility>

#include "moldau/connect/config.hpp"
#include "sql/query/names.hpp"
#include "sql/views/runner/copied_topics.hpp"

namespace moldau::views {
namespace {

std::string read_view_setting(const std::map<std::string, std::string>& config, const char* name,
                              std::string_view fallback = "") {
  const auto found = config.find(name);
  return std::string(found == config.end() ? fallback : connect::detail::trim(found->second));
}

}  // namespace

view_request read_view_request(const std::map<std::string, std::string>& config) {
  const auto number = [&](const char* name) {
    return connect::detail::parse<std::int64_t>(read_view_setting(config, name)).value_or(0);
  };
  return {.name = read_view_setting(config, "view.name"),
          .query = {.text = read_view_setting(config, "view.query"),
                    .time_zone = read_view_setting(config, "view.time.zone", "UTC"),
                    .key_type = read_view_setting(config, "view.key.type", "auto"),
                    .value_type = read_view_setting(config, "view.value.type", "auto"),
                    .samples_all = sql::fold_case(read_view_setting(config, "view.sample.all")) == "true"},
          .revision = number(revision_property),
          .discarded_ms = number(discard_property)};
}

result<void> check_view_config(const sql::read_options& reading, client::admin& admin,
                               const std::map<std::string, std::string>& config, std::int64_t now_ms,
                               bool may_get_columns) {
  view_request request = read_view_request(config);
  // Only the worker can resolve a config provider.
  if (request.name.contains("${") || request.query.text.contains("${")) return {};
  MOLDAU_TRY(check_dead_letter_topic(admin, read_view_setting(config, "errors.deadletterqueue.topic.name")));
  sql::read_context reads(reading, {});
  MOLDAU_TRY_ASSIGN(auto stored, read_stored_view(reads, admin, request.name, client::isolation::read_committed));
  if (stored) MOLDAU_TRY(adopt_copied_topics(admin, request.name, *stored));
  MOLDAU_TRY_ASSIGN(const start_kind kind, choose_start(admin, stored, request));
  if (kind != start_kind::build) return {};
  MOLDAU_TRY(keep_stored_spelling(admin, stored, request.query));
  const bool is_same = stored && stored->definition.query.text == request.query.text;
  const auto planned = define_view(reading, admin, request.query, now_ms, {}, is_same ? &stored->definition : nullptr);
  if (planned) {
    MOLDAU_TRY(check_build(reads, admin, stored, request, *planned));
    return {};
  }
  // A new view waits for its inputs. An existing one would stop, perhaps for a mistyped topic.
  const bool lacks_input = planned.error().code == errc::unknown_topic_or_partition;
  if (lacks_input && !stored) return {};
  // The worker may have another schema registry.
  if (may_get_columns || planned.error().message.contains("registry"))
    return fail(errc::not_found, planned.error().message);
  return fail(lacks_input ? errc::invalid_request : planned.error().code, planned.error().message);
}

}  // namespace moldau::views
