#include <charconv>

#include "client/admin/admin_impl.hpp"
#include "core/wire/protocol/describe_configs_request.hpp"
#include "core/wire/protocol/describe_configs_response.hpp"
#include "core/wire/protocol/incremental_alter_configs_request.hpp"
#include "core/wire/protocol/incremental_alter_configs_response.hpp"
#include "core/wire/protocol/list_config_resources_request.hpp"
#include "core/wire/protocol/list_config_resources_response.hpp"

namespace moldau::client {

using namespace wire::protocol;

namespace {

/// A broker's own configuration is asked of that broker; everything else of any.
broker_id broker_of(const config_resource& resource) {
  if (resource.type != resource_type::broker && resource.type != resource_type::broker_logger) return no_broker;
  std::int32_t id = -1;
  const std::string& text = resource.name;
  const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), id);
  return code == std::errc() && end == text.data() + text.size() ? broker_id(id) : no_broker;
}

std::optional<std::string> owned(const std::optional<std::string_view>& text) {
  return text ? std::optional<std::string>(*text) : std::nullopt;
}

config_entry entry_of(const describe_configs_response::describe_configs_resource_result& from) {
  config_entry out{.name = std::string(from.name),
                   .value = owned(from.value),
                   .source = static_cast<config_source>(from.config_source),
                   .is_read_only = from.read_only,
                   .is_sensitive = from.is_sensitive,
                   .type = static_cast<config_type>(from.config_type),
                   .synonyms = {},
                   .documentation = owned(from.documentation)};
  for (const auto& synonym : from.synonyms) {
    out.synonyms.push_back(
        {std::string(synonym.name), owned(synonym.value), static_cast<config_source>(synonym.source)});
  }
  return out;
}

}  // namespace

rt::task<result<outcomes<config_resource, std::vector<config_entry>>>> admin::impl::describe_configs(
    call_token call, std::vector<config_resource> of, bool documentation) {
  const auto self = shared_from_this();
  outcomes<config_resource, std::vector<config_entry>> out;
  std::map<broker_id, std::vector<config_resource>> by_broker;
  for (config_resource& resource : of) by_broker[broker_of(resource)].push_back(std::move(resource));
  if (by_broker.size() > 1 || !by_broker.contains(no_broker)) MOLDAU_CO_TRY(co_await learn_brokers(call));
  std::optional<error> failure;
  co_await for_each_concurrently(by_broker, [&](const auto& part) -> rt::task<void> {
    const auto& [broker, resources] = part;
    describe_configs_request request{.include_synonyms = true, .include_documentation = documentation};
    for (const config_resource& resource : resources) {
      request.resources.push_back(
          {.resource_type = static_cast<std::int8_t>(resource.type), .resource_name = resource.name});
      request.resources.back().configuration_keys.reset();
    }
    const auto answer = co_await ask_broker<describe_configs_response>(
        call, broker, plainly<describe_configs_response>(request), [](const auto&) { return errc::none; });
    if (!answer) {
      if (broker == no_broker || cluster_->is_closed()) failure = answer.error();
      // A broker that is away hides nothing of the others.
      for (const config_resource& resource : resources) out[resource] = std::unexpected(answer.error());
      co_return;
    }
    for (const auto& found : (*answer)->results) {
      const config_resource resource{static_cast<resource_type>(found.resource_type), std::string(found.resource_name)};
      if (auto outcome = outcome_of(found.error_code, found.error_message, found.resource_name); !outcome) {
        out[resource] = std::unexpected(outcome.error());
        continue;
      }
      std::vector<config_entry> entries;
      for (const auto& entry : found.configs) entries.push_back(entry_of(entry));
      out[resource] = std::move(entries);
    }
  });
  if (failure) co_return std::unexpected(*std::move(failure));
  co_return out;
}

rt::task<result<outcomes<config_resource>>> admin::impl::alter_configs(
    call_token call, std::map<config_resource, std::vector<config_change>> changes, bool validate_only) {
  const auto self = shared_from_this();
  outcomes<config_resource> out;
  incremental_alter_configs_request request{.validate_only = validate_only};
  for (const auto& [resource, list] : changes) {
    request.resources.push_back(
        {.resource_type = static_cast<std::int8_t>(resource.type), .resource_name = resource.name});
    for (const config_change& change : list) {
      incremental_alter_configs_request::alterable_config asked{
          .name = change.name, .config_operation = static_cast<std::int8_t>(change.what), .value = change.value};
      if (change.what == config_change::operation::remove) asked.value.reset();
      request.resources.back().configs.push_back(asked);
    }
  }
  // What is one broker's own is changed there: Kafka's brokers refuse it for another. The rest goes to the controller
  // by way of any.
  std::map<broker_id, incremental_alter_configs_request> by_broker;
  for (auto& resource : request.resources) {
    const broker_id to = broker_of(
        {.type = static_cast<resource_type>(resource.resource_type), .name = std::string(resource.resource_name)});
    by_broker[to].validate_only = validate_only;
    by_broker[to].resources.push_back(std::move(resource));
  }
  if (by_broker.size() > 1 || !by_broker.contains(no_broker)) MOLDAU_CO_TRY(co_await learn_brokers(call));
  std::optional<error> failure;
  co_await for_each_concurrently(by_broker, [&](const auto& entry) -> rt::task<void> {
    const auto& [broker, part] = entry;
    auto ask = plainly<incremental_alter_configs_response>(part);
    const destination to = broker == no_broker ? destination::any_broker_for_change() : destination::broker(broker);
    const auto answer = co_await cluster_->with_retries(
        to, std::move(ask),
        [](const auto& a) {
          return !a->responses.empty() && a->responses.front().error_code == errc::not_controller ? errc::not_controller
                                                                                                  : errc::none;
        },
        call);
    if (!answer) {
      if (broker == no_broker || cluster_->is_closed()) failure = answer.error();
      for (const auto& asked : part.resources) {
        out[{static_cast<resource_type>(asked.resource_type), std::string(asked.resource_name)}] =
            std::unexpected(answer.error());
      }
      co_return;
    }
    for (const auto& done : (*answer)->responses) {
      out[{static_cast<resource_type>(done.resource_type), std::string(done.resource_name)}] =
          outcome_of(done.error_code, done.error_message, done.resource_name);
    }
  });
  if (failure) co_return std::unexpected(*std::move(failure));
  if (validate_only) co_return out;
  std::erase_if(changes, [&](const auto& entry) {
    const auto outcome = out.find(entry.first);
    return outcome == out.end() || !outcome->second;
  });
  co_await await_configs(call, std::move(changes));
  co_return out;
}

rt::task<result<std::vector<config_resource>>> admin::impl::list_config_resources(call_token call,
                                                                                  std::vector<resource_type> of) {
  const auto self = shared_from_this();
  // KIP-1142: version 0 lists client metrics, and can't be asked for anything else.
  const std::int16_t version_min = of == std::vector{resource_type::client_metrics} ? 0 : 1;
  const auto ask = [&](peer::connection& to) -> rt::task<result<peer::reply<list_config_resources_response>>> {
    MOLDAU_CO_TRY_ASSIGN(const std::int16_t version,
                         to.api_versions().choose(list_config_resources_request::api_key, "ListConfigResources",
                                                  {version_min, list_config_resources_request::max_stable_version}));
    list_config_resources_request request;
    if (version >= 1) {
      for (const resource_type type : of) request.resource_types.push_back(static_cast<std::int8_t>(type));
    }
    co_return co_await to.call_at<list_config_resources_response>(version, std::move(request));
  };
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_any<list_config_resources_response>(
                                              call, ask, [](const auto& a) { return a->error_code; }));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, std::nullopt, "what has configuration"));
  std::vector<config_resource> out;
  for (const auto& found : answer->config_resources) {
    out.push_back({static_cast<resource_type>(found.resource_type), std::string(found.resource_name)});
  }
  co_return out;
}

}  // namespace moldau::client
