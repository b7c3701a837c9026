#include "admin/console/actions.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/operations/service_topics.hpp"
#include "core/base/topic_name.hpp"

namespace moldau::console {

result<void> require_confirmation(const parameters& given, const std::string& name) {
  if (given.has("confirm") && given.text_or("confirm", "") == name) return {};
  return fail(errc::invalid_argument, fmt::format("This change can't be undone: confirm it with the name '{}'.", name));
}

result<void> confirm_losses(const parameters& given, const std::string& name, const std::string& losses) {
  return given.has("confirm") ? require_confirmation(given, name) : fail(errc::operation_not_attempted, losses);
}

result<void> check_ordinary_topic(const action_context& in, const client::described_topic& topic,
                                  const std::vector<client::config_entry>& settings) {
  const auto use = operations::describe_service_topic(in.admin, in.settings.consumer, topic, settings);
  if (!use) return {};
  return fail(errc::invalid_argument, *use + " Make this change with the moldau tool if you mean it.");
}

result<client::described_topic> describe_named_topic(client::admin& admin, const parameters& given,
                                                     const std::string& parameter) {
  MOLDAU_TRY_ASSIGN(const std::string name, given.text(parameter));
  if (const auto mistake = base::topic_name_mistake(name)) return fail(errc::invalid_argument, *mistake);
  MOLDAU_TRY_ASSIGN(auto described, admin.describe_topics({name}).get());
  return std::move(described.at(name));
}

std::unexpected<error> registry_failure(error why) {
  // The client reports it as an outage, so that serdes retry.
  constexpr std::string_view forbidden = "isn't available: HTTP status 403";
  const std::size_t at = why.message.find(forbidden);
  if (why.code != errc::network_exception || at == std::string::npos) return std::unexpected(std::move(why));
  return fail(errc::topic_authorization_failed,
              "The schema registry refused the request" + why.message.substr(at + forbidden.size()));
}

}  // namespace moldau::console
