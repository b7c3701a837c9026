#include "server/broker/reports/certificate_ends.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/security/tls/certificate.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/authentication/secure_listener.hpp"
#include "server/broker/control_plane.hpp"

namespace moldau::broker {
namespace {

constexpr std::int64_t certificate_hour_ms = 3'600'000;
constexpr std::int64_t certificate_day_ms = 24 * certificate_hour_ms;

void add_certificate_ends(control_plane& node, const std::string& listener, std::vector<certificate_end>& out) {
  const auto secured = node.security().listener(listener);
  if (secured == nullptr || secured->tls == nullptr) return;
  std::set<std::string> subjects;
  const auto add = [&](const security::tls::certificate_info& of, bool is_authority) {
    if (!subjects.insert(of.subject).second) return;
    // Replacing an authority takes every client's help. Short-lived certificates are renewed by a machine, at the
    // latest in their last tenth.
    const std::int64_t notice_ms =
        std::min((is_authority ? 90 : 30) * certificate_day_ms, (of.not_after_ms - of.not_before_ms) / 10);
    out.push_back({listener, of.subject, is_authority, of.not_after_ms - node.main_world().wall_ms(), notice_ms});
  };
  if (const auto& own = secured->tls->certificate()) add(*own, false);
  // A listener that asks for no certificates loads its trust store only for its connections to other nodes.
  for (const auto& context : {secured->tls, node.security().client_context(listener)}) {
    if (context == nullptr) continue;
    for (const auto& one : security::tls::list_authorities(*context)) add(one, true);
  }
}

}  // namespace

std::vector<certificate_end> list_certificate_ends(control_plane& node) {
  const config::broker_config& config = *node.view().config;
  std::vector<certificate_end> out;
  for (const config::endpoint& one : config.broker_listeners()) add_certificate_ends(node, one.listener, out);
  for (const config::endpoint& one : config.controller_listeners()) add_certificate_ends(node, one.listener, out);
  return out;
}

std::string describe_near_end(const certificate_end& of) {
  if (of.left_ms > of.notice_ms) return {};
  const std::string when =
      of.left_ms <= 0                         ? "has expired"
      : of.left_ms >= 2 * certificate_day_ms  ? fmt::format("expires in {} days", of.left_ms / certificate_day_ms)
      : of.left_ms >= 2 * certificate_hour_ms ? fmt::format("expires in {} hours", of.left_ms / certificate_hour_ms)
                                              : "expires within two hours";
  if (!of.is_authority)
    return fmt::format("the certificate '{}' of the listener {} {}. Renew it", of.subject, of.listener, when);
  return fmt::format(
      "the authority '{}' of the listener {} {}, and with it all certificates that it has issued. "
      "Replace it, or remove it if it is no longer used",
      of.subject, of.listener, when);
}

}  // namespace moldau::broker
