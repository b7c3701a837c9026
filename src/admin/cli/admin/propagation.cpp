#include "admin/cli/admin/propagation.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>

#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"

namespace moldau::cli {

namespace {

constexpr std::int64_t propagation_timeout_ms = 3'000;
constexpr std::int64_t propagation_poll_ns = 10'000'000;

using topic_descriptions = client::outcomes<std::string, client::described_topic>;

bool shows_change(const topic_descriptions& topics, const change_check& is_changed) {
  return std::ranges::all_of(topics, [&](const auto& entry) {
    const auto& [name, topic] = entry;
    if (topic) return is_changed(name, &*topic);
    // A user who may not describe the topic can't see a stale description either.
    return topic.error().code == errc::topic_authorization_failed || is_changed(name, nullptr);
  });
}

}  // namespace

std::map<broker_id, client::admin> connect_to_each(client::client_options options,
                                                   const std::vector<client::cluster_node>& nodes) {
  options.api_timeout_ms = propagation_timeout_ms;
  options.request_timeout_ms = propagation_timeout_ms;
  // No retries: a dead broker mustn't delay the command.
  options.retry_backoff_ms = 2 * propagation_timeout_ms;
  options.retry_backoff_max_ms = options.retry_backoff_ms;
  options.log = [](client::log_severity, std::string_view) {};
  std::map<broker_id, client::admin> brokers;
  for (const client::cluster_node& node : nodes) {
    if (node.is_fenced) continue;
    const std::string host = node.host.contains(':') ? fmt::format("[{}]", node.host) : node.host;
    options.bootstrap_servers = {fmt::format("{}:{}", host, node.port)};
    if (auto made = client::admin::make(options)) brokers.emplace(node.id, *std::move(made));
  }
  return brokers;
}

namespace {

/// Sends each broker the request of `ask`, until `shows` accepts its response.
template <typename Ask, typename Shows>
void wait_until_shown(const context& in, client::admin& admin, const Ask& ask, const Shows& shows) {
  const auto cluster = admin.describe_cluster().get();
  const auto options = in.client_options();
  // A single broker has applied a change before it responds.
  if (!cluster || !options || cluster->nodes.size() < 2) return;
  auto behind = connect_to_each(*options, cluster->nodes);
  const std::int64_t deadline = io::steady_ns() + (propagation_timeout_ms * 1'000'000);
  while (true) {
    std::map<broker_id, decltype(ask(admin))> requests;
    for (auto& [id, broker] : behind) requests.emplace(id, ask(broker));
    for (auto& [id, request] : requests) {
      const auto found = std::move(request).get();
      // A broker that refuses connections gives no stale responses, but one that timed out may still do so.
      if (found ? shows(*found) : io::steady_ns() < deadline) behind.erase(id);
    }
    if (behind.empty() || io::steady_ns() >= deadline) break;
    io::sleep_until_ns(io::steady_ns() + propagation_poll_ns);
  }
  for (const auto& [id, broker] : behind) {
    io::note(fmt::format("the change is stored, but broker {} hasn't shown it yet", id.value()));
  }
}

}  // namespace

void wait_for_brokers(const context& in, client::admin& admin, const std::vector<std::string>& topics,
                      const change_check& is_changed) {
  if (topics.empty()) return;
  wait_until_shown(
      in, admin, [&](client::admin& broker) { return broker.describe_topics(topics); },
      [&](const topic_descriptions& found) { return shows_change(found, is_changed); });
}

void wait_for_new_user(const context& in, client::admin& admin, const std::string& user, std::size_t mechanisms) {
  wait_until_shown(
      in, admin, [&](client::admin& broker) { return broker.describe_users({user}); },
      [&](const auto& found) {
        return found.contains(user) && found.at(user) && found.at(user)->size() >= mechanisms;
      });
}

void wait_for_acls(const context& in, client::admin& admin, const std::set<client::acl_binding>& added) {
  if (added.empty()) return;
  wait_until_shown(
      in, admin, [&](client::admin& broker) { return broker.describe_acls({.principal = added.begin()->principal}); },
      [&](const auto& found) { return std::ranges::includes(std::set(found.begin(), found.end()), added); });
}

}  // namespace moldau::cli
