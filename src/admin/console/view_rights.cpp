#include "admin/console/view_rights.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/console/query_process.hpp"
#include "admin/operations/acl_names.hpp"
#include "admin/operations/view_class.hpp"
#include "client/admin/topic_rights.hpp"
#include "moldau/connect/config.hpp"
#include "sql/query/names.hpp"
#include "sql/views/runner/stored_view.hpp"

namespace moldau::console {
namespace {

constexpr const char* dead_letter_property = "errors.deadletterqueue.topic.name";

std::string view_property(const connector_config& config, const std::string& name, std::string fallback = {}) {
  const auto found = config.find(name);
  if (found == config.end()) return fallback;
  return std::string(connect::detail::trim(found->second));
}

/// The worker replaces a placeholder, so the view would use other topics than those that were checked.
result<void> refuse_placeholders(const connector_config& config) {
  for (const char* const name : {"connector.class", "view.name", "view.query", dead_letter_property}) {
    if (!view_property(config, name).contains("${")) continue;
    return fail(errc::invalid_argument,
                fmt::format("The console can't check your rights for a view whose {} contains '${{'.", name));
  }
  return {};
}

}  // namespace

result<views::definition> plan_view_as_user(const options& settings, const views::view_query& query,
                                            std::vector<std::string>& warnings, const std::stop_token& stop) {
  const json given = {{"query", query.text},
                      {"time_zone", query.time_zone},
                      {"key_type", query.key_type},
                      {"value_type", query.value_type},
                      {"sample_all", query.samples_all ? "true" : "false"}};
  MOLDAU_TRY_ASSIGN(const json answer, ask_query_process(settings, {{"job", "define"}, {"parameters", given}}, stop));
  for (const json& warning : answer.at("warnings")) warnings.push_back(warning.get<std::string>());
  return views::read_definition(text_member(answer, "definition"), settings.registry());
}

result<void> check_view_rights(const options& settings, const connector_config& config,
                               const views::definition& planned) {
  MOLDAU_TRY(refuse_placeholders(config));
  std::vector<std::pair<std::string, client::acl_operation>> needs;
  needs.reserve(planned.inputs.size() + 2);
  for (const views::input_topic& input : planned.inputs) needs.emplace_back(input.name, client::acl_operation::read);
  for (const char* const property : {"view.name", dead_letter_property}) {
    if (std::string topic = view_property(config, property); !topic.empty())
      needs.emplace_back(std::move(topic), client::acl_operation::write);
  }
  std::vector<std::string> topics;
  topics.reserve(needs.size());
  for (const auto& [topic, operation] : needs) topics.push_back(topic);
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(settings.consumer.client));
  MOLDAU_TRY_ASSIGN(const client::topic_rights rights, client::read_topic_rights(admin, std::move(topics)).get());
  for (const auto& [topic, operation] : needs) {
    if (std::ranges::count(rights.at(topic), operation) > 0) continue;
    return fail(errc::topic_authorization_failed,
                fmt::format("This view needs your right {} on the topic '{}'.",
                            operations::acl_word(operations::acl_operation_names, operation), topic));
  }
  return {};
}

result<void> check_view_connector(const options& settings, const connector_config& config) {
  const std::string class_name = view_property(config, "connector.class");
  // The worker itself refuses a view without a query.
  if (!config.contains("view.query") || (!operations::is_view_class(class_name) && !class_name.contains("${")))
    return {};
  MOLDAU_TRY(refuse_placeholders(config));
  const views::view_query query{.text = view_property(config, "view.query"),
                                .time_zone = view_property(config, "view.time.zone", "UTC"),
                                .key_type = view_property(config, "view.key.type", "auto"),
                                .value_type = view_property(config, "view.value.type", "auto"),
                                .samples_all = sql::fold_case(view_property(config, "view.sample.all")) == "true"};
  std::vector<std::string> warnings;
  const auto planned = plan_view_as_user(settings, query, warnings, {});
  if (planned) return check_view_rights(settings, config, *planned);
  if (planned.error().code != errc::unknown_topic_or_partition) return std::unexpected(planned.error());
  return fail(
      errc::invalid_request,
      planned.error().message + "\n  the console checks your rights on a view's inputs, so they must exist first");
}

}  // namespace moldau::console
