#include "admin/cli/manifest/manifest_views.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/services/schema.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/manifest/connector_topics.hpp"
#include "admin/operations/view_class.hpp"
#include "sql/views/statements/view_config_check.hpp"
#include "sql/views/statements/view_syntax.hpp"

namespace moldau::cli {
namespace {

bool is_complete_view(const manifest::connector_change& change) {
  return change.config && change.config->contains("view.name") && change.config->contains("view.query") &&
         change.config->contains("connector.class") && operations::is_view_class(change.config->at("connector.class"));
}

/// Whether the same run creates a topic that the query may read, or changes a connector that writes one.
bool changes_view_input(const manifest::change_set& changes, const std::string& connector, const std::string& query) {
  const auto is_input = [&](const std::string& pattern) {
    const std::size_t wildcard = pattern.find('*');
    return wildcard == std::string::npos ? views::mentions_name(query, pattern)
                                         : query.contains(pattern.substr(0, wildcard));
  };
  for (const auto& [name, change] : changes.connectors) {
    if (name == connector || !change.config) continue;
    for (const manifest::topic_use& use : manifest::list_topic_uses(name, *change.config)) {
      if (use.type == manifest::topic_use::access::write && is_input(use.pattern)) return true;
    }
  }
  return std::ranges::any_of(changes.new_topics, is_input, &client::new_topic::name);
}

}  // namespace

bool is_sql_path(std::string_view path) {
  return sql::fold_case(path).ends_with(".sql");
}

result<std::string> convert_view_script(std::string_view text) {
  MOLDAU_TRY_ASSIGN(const auto configs, views::read_view_script(text));
  std::string out;
  for (const auto& config : configs) {
    const nlohmann::json resource = {{"apiVersion", "kafka.strimzi.io/v1beta2"},
                                     {"kind", "KafkaConnector"},
                                     {"metadata", {{"name", config.at("view.name")}}},
                                     {"spec", {{"class", "MaterializedView"}, {"config", config}}}};
    out +=
        (out.empty() ? "" : "---\n") + resource.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + '\n';
  }
  return out;
}

result<std::vector<std::string>> check_changed_views(const context& in, client::admin& admin,
                                                     const manifest::change_set& changes) {
  std::vector<std::string> refusals;
  std::set<std::string> changed_views;
  for (const auto& [name, change] : changes.connectors) {
    if (is_complete_view(change)) changed_views.insert(change.config->at("view.name"));
  }
  changed_views.insert_range(changes.deleted_connectors);
  for (const std::string& name : changes.deleted_connectors) {
    sql::read_options reading;
    MOLDAU_TRY_ASSIGN(reading.consumer.client, in.client_options());
    const auto done = views::check_view_deletion(reading, admin, name, changed_views);
    if (!done && done.error().code == errc::invalid_request)
      refusals.push_back(fmt::format("connector {}: {}", name, done.error().message));
  }
  for (const auto& [name, change] : changes.connectors) {
    if (!is_complete_view(change)) continue;
    sql::read_options reading;
    MOLDAU_TRY_ASSIGN(reading.consumer.client, in.client_options());
    MOLDAU_TRY_ASSIGN(reading.registry, open_registry_if_set(in));
    const auto done =
        views::check_view_config(reading, admin, *change.config, io::wall_ms(),
                                 changes_view_input(changes, name, change.config->at("view.query")), changed_views);
    if (done) continue;
    if (done.error().code == errc::invalid_request) {
      refusals.push_back(fmt::format("connector {}: {}", name, done.error().message));
    } else {
      const std::string& cause = done.error().message;
      io::note(
          printable(fmt::format("warning: the query of connector {} can't be checked yet, so see SHOW "
                                "MATERIALIZED VIEWS afterwards: {}",
                                name, cause.substr(0, cause.find('\n')))));
    }
  }
  return refusals;
}

}  // namespace moldau::cli
