#include "sql/views/statements/view_config_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "moldau/connect/config.hpp"
#include "sql/query/names.hpp"
#include "sql/query/view_status.hpp"
#include "sql/views/runner/copied_topics.hpp"

namespace moldau::views {
namespace {

std::string read_view_setting(const std::map<std::string, std::string>& config, const char* name,
                              std::string_view fallback = "") {
  const auto found = config.find(name);
  return std::string(found == config.end() ? fallback : connect::detail::trim(found->second));
}

bool has_column(const plan& of, const std::string& name) {
  return std::ranges::contains(of.columns, name, &view_column::name);
}

/// The views that read the view `name`, apart from `ignored` and those that have lost their connector.
result<std::vector<std::string>> list_readers(sql::read_context& reads, client::admin& admin, const std::string& name,
                                              const std::set<std::string>& ignored) {
  MOLDAU_TRY_ASSIGN(const auto topics, admin.list_topics().get());
  std::set<std::string> names;
  for (const client::listed_topic& topic : topics) names.insert(topic.name);
  std::vector<std::string> out;
  if (!names.contains(sql::view_state_topic(name))) return out;
  for (const std::string& other : names) {
    if (ignored.contains(other) || !names.contains(sql::view_state_topic(other))) continue;
    MOLDAU_TRY_ASSIGN(const sql::view_status status, sql::read_view_status(reads, admin, other));
    if (std::ranges::contains(status.input_views, name) && !status.problem.starts_with("no longer runs"))
      out.push_back(other);
  }
  return out;
}

result<void> check_unchanged_readers(sql::read_context& reads, client::admin& admin, const std::string& name,
                                     const plan& before, const plan& after,
                                     const std::set<std::string>& changed_views) {
  if (std::ranges::all_of(before.columns, [&](const view_column& one) { return has_column(after, one.name); }))
    return {};
  MOLDAU_TRY_ASSIGN(const auto readers, list_readers(reads, admin, name, changed_views));
  for (const std::string& other : readers) {
    MOLDAU_TRY_ASSIGN(const auto reader, read_stored_view(reads, admin, other, client::isolation::read_committed));
    if (reader) MOLDAU_TRY(check_reader(name, before, after, other, reader->definition));
  }
  return {};
}

}  // namespace

result<void> check_reader(const std::string& name, const plan& before, const plan& after, const std::string& reader,
                          const definition& of_reader) {
  for (std::size_t i = 0; i < of_reader.inputs.size(); ++i) {
    if (of_reader.inputs[i].name != name) continue;
    for (const std::string& field : list_used_fields(of_reader, i)) {
      if (!has_column(before, field) || has_column(after, field)) continue;
      return fail(errc::invalid_request,
                  fmt::format("the view '{0}' reads the column {1} of '{2}', which the new query lacks; keep that "
                              "column until you have replaced '{0}', or drop '{0}' first",
                              reader, sql::quote_name(field), name));
    }
  }
  return {};
}

result<void> check_view_deletion(const sql::read_options& reading, client::admin& admin, const std::string& name,
                                 const std::set<std::string>& changed_views) {
  sql::read_context reads(reading, {});
  MOLDAU_TRY_ASSIGN(const auto readers, list_readers(reads, admin, name, changed_views));
  if (readers.empty()) return {};
  return fail(errc::invalid_request,
              fmt::format("the view '{}' reads '{}'; keep both, or remove both", readers.front(), name));
}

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
          .discarded_ms = number(discard_property),
          .discarded_columns_ms = number(discard_columns_property)};
}

result<void> check_view_config(const sql::read_options& reading, client::admin& admin,
                               const std::map<std::string, std::string>& config, std::int64_t now_ms,
                               bool may_get_columns, const std::set<std::string>& changed_views) {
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
  const auto planned = stored ? define_replacement(reading, admin, request.query, now_ms, {}, stored->definition)
                              : define_view(reading, admin, request.query, now_ms, {});
  if (planned) {
    MOLDAU_TRY(check_build(reads, admin, stored, request, *planned));
    if (!stored) return {};
    return check_unchanged_readers(reads, admin, request.name, stored->published().definition.plan, planned->plan,
                                   changed_views);
  }
  // A new view waits for its inputs. An existing one would stop, perhaps for a mistyped topic.
  const bool lacks_input = planned.error().code == errc::unknown_topic_or_partition;
  if (lacks_input && !stored) return {};
  // The worker may have another schema registry.
  if (may_get_columns || planned.error().message.contains("registry"))
    return fail(errc::not_found, planned.error().message);
  // The caller prints each line as an error of its own.
  std::string message = planned.error().message;
  for (std::size_t at = 0; (at = message.find("\n\n", at)) != std::string::npos;) message.erase(at, 1);
  return fail(lacks_input ? errc::invalid_request : planned.error().code, std::move(message));
}

}  // namespace moldau::views
