// Calls for SCRAM users (KIP-554).
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <optional>
#include <set>
#include <utility>

#include "client/admin/admin_impl.hpp"
#include "core/security/sasl/scram_keys.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_request.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_response.hpp"

namespace moldau::client {
namespace {

namespace sasl = security::sasl;

std::string user_label(std::string_view user) {
  return fmt::format("user '{}'", user);
}

result<void> check_user_change(const user_change& change) {
  if (!change.password) return {};
  if (change.password->empty())
    return fail(errc::unacceptable_credential, user_label(change.user) + ": the password is empty");
  if (change.iterations < sasl::scram_iterations_min || change.iterations > sasl::scram_iterations_max) {
    return fail(errc::unacceptable_credential,
                fmt::format("{}: iterations must be from {} to {}", user_label(change.user), sasl::scram_iterations_min,
                            sasl::scram_iterations_max));
  }
  return {};
}

errc controller_error_in(const peer::reply<wire::protocol::alter_user_scram_credentials_response>& response) {
  for (const auto& one : response->results) {
    if (one.error_code == errc::not_controller) return one.error_code;
  }
  return errc::none;
}

/// Only a node that logs in as a user can tell whether a password is still its own. Other brokers refuse the change,
/// and name that node. The protocol has no field for it.
std::optional<broker_id> find_node_that_tests_password(errc code, std::string_view message) {
  constexpr std::string_view prefix = "Node ";
  if (code != errc::invalid_request || !message.starts_with(prefix) || !message.contains("only that node can test it"))
    return std::nullopt;
  std::int32_t id = 0;
  if (std::from_chars(message.data() + prefix.size(), message.data() + message.size(), id).ec != std::errc())
    return std::nullopt;
  return broker_id(id);
}

}  // namespace

rt::task<result<outcomes<std::string, std::vector<scram_credential_info>>>> admin::impl::describe_users(
    call_token call, std::vector<std::string> names) {
  using response = wire::protocol::describe_user_scram_credentials_response;
  const auto self = shared_from_this();
  const std::set<std::string> distinct(names.begin(), names.end());
  wire::protocol::describe_user_scram_credentials_request request;
  request.users.reset();
  if (!distinct.empty()) request.users.emplace();
  for (const std::string& user : distinct) request.users->push_back({.name = user});
  auto ask = plainly<response>(std::move(request));
  const auto top_level_error = [](const auto& got) { return got->error_code; };
  MOLDAU_CO_TRY_ASSIGN(const auto answer, co_await ask_any<response>(call, std::move(ask), top_level_error));
  MOLDAU_CO_TRY(outcome_of(answer->error_code, answer->error_message, "describing users"));
  outcomes<std::string, std::vector<scram_credential_info>> out;
  for (const auto& told : answer->results) {
    auto& entry = out[std::string(told.user)];
    if (auto found = outcome_of(told.error_code, told.error_message, user_label(told.user)); !found) {
      entry = std::unexpected(std::move(found).error());
      continue;
    }
    for (const auto& info : told.credential_infos) {
      entry->push_back({.mechanism = static_cast<scram_mechanism>(info.mechanism), .iterations = info.iterations});
    }
  }
  co_return out;
}

rt::task<result<outcomes<std::string>>> admin::impl::alter_users(call_token call, std::vector<user_change> changes) {
  using response = wire::protocol::alter_user_scram_credentials_response;
  const auto self = shared_from_this();
  rt::world& world = runtime_.world();
  outcomes<std::string> out;
  for (const user_change& change : changes) {
    if (auto& outcome = out[change.user]; outcome) outcome = check_user_change(change);
  }
  // A broker refuses to delete a credential that is in use. The likeliest goes first, so that its refusal stops the
  // rest.
  const scram_mechanism likeliest = options_.security.mechanism == sasl_mechanism::scram_sha_256
                                        ? scram_mechanism::sha_256
                                        : scram_mechanism::sha_512;
  if (std::ranges::none_of(changes, [](const user_change& one) { return one.password.has_value(); })) {
    std::ranges::partition(changes, [&](const user_change& one) { return one.mechanism == likeliest; });
  }
  // Kafka takes one change of a user in a request.
  while (true) {
    std::erase_if(changes, [&](const user_change& change) { return !out.at(change.user); });
    if (changes.empty()) co_return out;
    wire::protocol::alter_user_scram_credentials_request request;
    std::set<std::string_view> asked;
    std::deque<std::string> keys;
    std::vector<user_change> later;
    for (const user_change& change : changes) {
      const auto type = static_cast<std::int8_t>(change.mechanism);
      if (!asked.insert(change.user).second) {
        later.push_back(change);
      } else if (!change.password) {
        request.deletions.push_back({.name = change.user, .mechanism = type});
      } else {
        const auto of = change.mechanism == scram_mechanism::sha_256 ? sasl::mechanism::scram_sha_256
                                                                     : sasl::mechanism::scram_sha_512;
        const std::string& salt = keys.emplace_back(sasl::random_text(world));
        const auto derive = [&] { return sasl::salt_password(of, *change.password, salt, change.iterations); };
        std::string salted = co_await world.offload(derive);
        request.upsertions.push_back({.name = change.user,
                                      .mechanism = type,
                                      .iterations = change.iterations,
                                      .salt = as_bytes(salt),
                                      .salted_password = as_bytes(keys.emplace_back(std::move(salted)))});
      }
    }
    auto ask = plainly<response>(request);
    MOLDAU_CO_TRY_ASSIGN(const auto answer,
                         co_await ask_controller<response>(call, std::move(ask), controller_error_in));
    for (const auto& told : answer->results) {
      if (asked.erase(told.user) == 0) continue;
      auto& outcome = out[std::string(told.user)];
      outcome = outcome_of(told.error_code, told.error_message, user_label(told.user));
      const auto node = find_node_that_tests_password(told.error_code, told.error_message.value_or(""));
      if (!node) continue;
      auto single = request;
      single.deletions.clear();
      std::erase_if(single.upsertions, [&](const auto& one) { return one.name != told.user; });
      auto ask_node = plainly<response>(std::move(single));
      const auto retried = co_await ask_broker<response>(call, *node, std::move(ask_node), controller_error_in);
      if (!retried) {
        outcome =
            fail(retried.error().code, fmt::format("{}: node {} logs in as this user and must test the password: {}",
                                                   user_label(told.user), node->value(), retried.error().message));
      } else if (const auto& results = (*retried)->results; !results.empty()) {
        outcome = outcome_of(results.front().error_code, results.front().error_message, user_label(told.user));
      }
    }
    for (const std::string_view user : asked) {
      out[std::string(user)] = fail(errc::unknown_server_error, user_label(user) + ": the response doesn't mention it");
    }
    changes = std::move(later);
  }
}

async<outcomes<std::string, std::vector<scram_credential_info>>> admin::describe_users(std::vector<std::string> names) {
  return impl_->home().start<outcomes<std::string, std::vector<scram_credential_info>>>(
      [self = impl_, names = std::move(names)](call_token call) mutable {
        return self->describe_users(std::move(call), std::move(names));
      });
}

async<outcomes<std::string>> admin::alter_users(std::vector<user_change> changes) {
  return impl_->home().start<outcomes<std::string>>(
      [self = impl_, changes = std::move(changes)](call_token call) mutable {
        return self->alter_users(std::move(call), std::move(changes));
      });
}

}  // namespace moldau::client
