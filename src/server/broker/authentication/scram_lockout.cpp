#include "server/broker/authentication/scram_lockout.hpp"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "server/broker/authentication/login_trial.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/shard.hpp"
#include "server/metadata/scram.hpp"

namespace moldau::broker {
namespace {

namespace sasl = security::sasl;

// Tools set a user's mechanisms in separate requests. All are refused, or a refused password would work with one.
bool logs_in_as(const metadata::broker_registration& broker, std::string_view user) {
  return broker.features.contains(scram_login_feature(sasl::mechanism::scram_sha_256, user)) ||
         broker.features.contains(scram_login_feature(sasl::mechanism::scram_sha_512, user));
}

std::optional<sasl::client_settings> find_own_login(shard& at, std::string_view user) {
  for (sasl::client_settings& one : at.owner().security().scram_logins()) {
    if (one.username == user) return std::move(one);
  }
  return std::nullopt;
}

bool is_stored_user(const metadata::image& image, std::string_view user, sasl::mechanism of) {
  const auto users = image.scram->find(metadata::scram_type_of(of));
  return users != image.scram->end() && users->second.contains(user);
}

std::unexpected<error> refuse_node_user(broker_id node, std::string_view user, std::string_view advice = {}) {
  return fail(errc::invalid_request,
              fmt::format("Node {} logs in as {}, and would be locked out. First give it another user{}.", node.value(),
                          user, advice));
}

}  // namespace

std::string scram_login_feature(sasl::mechanism of, std::string_view user) {
  return fmt::format("{}{}={}", scram_feature_prefix, name(of), user);
}

result<void> check_scram_deletion(shard& at, const peer_info& caller, std::string_view user, sasl::mechanism of) {
  if (!is_stored_user(at.image(), user, of)) return {};
  for (const sasl::client_settings& own : at.owner().security().scram_logins()) {
    if (own.username == user && own.mechanism == of) return refuse_node_user(at.owner().id(), user);
  }
  for (const auto& [id, one] : *at.image().brokers) {
    if (!one->features.contains(scram_login_feature(of, user))) continue;
    return refuse_node_user(id, user, one->fenced ? ", or unregister it" : "");
  }
  if (caller.sasl_mechanism != name(of) || caller.principal != fmt::format("User:{}", user)) return {};
  return fail(errc::invalid_request,
              fmt::format("You are logged in as {}, and would be locked out. Delete it with another login.", user));
}

rt::task<result<void>> check_scram_password(shard& at, const peer_info& caller, scram_password next) {
  const auto image = at.view().image;
  // The controller refuses these iterations.
  if (next.iterations < sasl::scram_iterations_min || next.iterations > sasl::scram_iterations_max) {
    co_return result<void>();
  }
  if (const auto own = find_own_login(at, next.user)) {
    const bool locks_out = co_await at.world().offload([&] {
      return is_stored_password(*image, *own) && sasl::salt_password(next.mechanism, own->password, as_text(next.salt),
                                                                     next.iterations) != as_text(next.salted);
    });
    if (locks_out) co_return refuse_node_user(at.owner().id(), next.user);
    co_return result<void>();
  }
  // A forwarded request was checked by its broker. A fenced broker may need the change to log in again.
  if (!is_stored_user(*image, next.user, next.mechanism)) co_return result<void>();
  for (const auto& [id, one] : *image->brokers) {
    if (caller.is_forwarded || one->fenced || !logs_in_as(*one, next.user)) continue;
    co_return refuse_node_user(id, next.user, ". If the password is unchanged, retry: only that node can test it");
  }
  co_return result<void>();
}

}  // namespace moldau::broker
