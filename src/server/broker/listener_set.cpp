#include "server/broker/listener_set.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "server/broker/acceptor.hpp"
#include "server/broker/authentication/node_security.hpp"
#include "server/broker/connection.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

constexpr auto listener_retry_interval = std::chrono::seconds(5);
/// Requests in flight on a removed listener get this long for their responses.
constexpr auto listener_drain_time = std::chrono::seconds(5);
constexpr auto listener_drain_interval = std::chrono::milliseconds(20);

bool has_endpoint(const std::vector<config::endpoint>& endpoints, const config::endpoint& wanted) {
  return std::ranges::find(endpoints, wanted) != endpoints.end();
}

/// Without this, an edit of the file that has no effect would go unnoticed.
void warn_of_overridden_listeners(const std::vector<config::endpoint>& of_file,
                                  const std::vector<config::endpoint>& in_effect, const base::logger& log) {
  for (const config::endpoint& one : of_file) {
    const auto used = std::ranges::find(in_effect, one.listener, &config::endpoint::listener);
    if (used == in_effect.end()) {
      log.warn("the listener {} of the file stays closed, because the dynamic property listeners lacks it",
               one.listener);
    } else if (*used != one) {
      log.warn("the listener {} differs from the file: dynamic properties make it {} on {}", one.listener,
               name(used->protocol), rt::endpoint{used->host, used->port}.to_string());
    }
  }
}

std::vector<config::endpoint> listeners_of_file(config::broker_config config) {
  std::ignore = config.apply_dynamic({}, {});
  return config.broker_listeners();
}

}  // namespace

listener_set::listener_set(control_plane& owner, acceptor& sockets, std::string host_name,
                           std::function<void()> on_change)
    : node_(owner),
      acceptor_(sockets),
      host_name_(std::move(host_name)),
      on_change_(std::move(on_change)),
      open_(owner.listeners()),
      configured_(owner.view().config->broker_listeners()) {}

rt::task<void> listener_set::start() {
  warn_of_overridden_listeners(configured_, node_.view().config->broker_listeners(), node_.log());
  co_await close_removed();
  co_await open_added();
  acceptor_.start(true);
  running_.spawn(follow_config());
}

void listener_set::config_changed() {
  is_due_ = true;
  wake_.notify_all();
}

rt::task<void> listener_set::stop() {
  is_stopping_ = true;
  wake_.notify_all();
  co_await running_.drained();
}

result<void> listener_set::check(const config::broker_config& proposed) const {
  // All are held together, because two new listeners may want the same port.
  std::vector<std::unique_ptr<rt::listener>> probes;
  const std::vector<config::endpoint> of_file = listeners_of_file(proposed);
  for (const config::endpoint& wanted : proposed.broker_listeners()) {
    const auto present = std::ranges::find(configured_, wanted.listener, &config::endpoint::listener);
    const bool is_open = present != configured_.end();
    // A listener may return to the file's in one step, because one that the file advertises can't be removed first.
    if (is_open && *present != wanted && !has_endpoint(of_file, wanted)) {
      return fail(errc::invalid_request,
                  fmt::format("The {} of the listener {} can't change while it is open: remove it, then add it again.",
                              present->protocol != wanted.protocol ? "security protocol" : "address", wanted.listener));
    }
    if (is_open && present->port == wanted.port) continue;
    MOLDAU_TRY_ASSIGN(probes.emplace_back(), acceptor_.try_bind(wanted.listener, {wanted.host, wanted.port}));
  }
  return {};
}

rt::task<void> listener_set::follow_config() {
  rt::world& world = node_.main_world();
  while (!is_stopping_) {
    if (std::exchange(is_due_, false)) {
      co_await close_removed();
      co_await open_added();
      acceptor_.start(true);
      continue;
    }
    std::unique_ptr<rt::timer> retry;
    if (!failures_.empty()) retry = world.post_at(world.now() + listener_retry_interval, [this] { config_changed(); });
    co_await wake_.wait();
  }
}

rt::task<void> listener_set::close_removed() {
  std::vector<std::string> closing;
  for (const config::endpoint& one : configured_) {
    if (!has_endpoint(node_.view().config->broker_listeners(), one)) closing.push_back(one.listener);
  }
  for (const std::string& name : closing) {
    acceptor_.close(name);
    std::erase_if(configured_, [&](const config::endpoint& one) { return one.listener == name; });
    std::erase_if(open_, [&](const advertised_listener& one) { return one.name == name; });
    node_.log().info("the listener {} is removed", name);
    on_change_();
  }
  rt::world& world = node_.main_world();
  const rt::time_point deadline = world.now() + listener_drain_time;
  while (!closing.empty() && !is_stopping_) {
    for (const std::string& name : closing) co_await close_connections(name, world.now() >= deadline);
    if (acceptor_.try_forget(closing.back())) {
      co_await node_.security().remove_listener(closing.back());
      closing.pop_back();
    } else {
      co_await world.sleep_for(listener_drain_interval);
    }
  }
}

rt::task<void> listener_set::close_connections(const std::string& listener, bool cuts_requests) {
  for (unsigned core = 0; core < node_.core_count(); ++core) {
    co_await node_.main_world().call_on(core, [&]() -> rt::task<void> {
      // Closing a connection may take it out of the shard's list.
      std::vector<std::shared_ptr<connection>> found;
      node_.shard_of(core).for_each_connection([&](connection& one) {
        if (one.peer().listener == listener) found.push_back(one.shared_from_this());
      });
      for (const auto& one : found) cuts_requests ? one->close() : one->stop_reading();
      co_return;
    });
  }
}

rt::task<void> listener_set::open_added() {
  const auto config = node_.view().config;
  auto earlier_failures = std::exchange(failures_, {});
  for (const config::endpoint& wanted : config->broker_listeners()) {
    // A newer configuration has its own turn.
    if (is_stopping_ || config != node_.view().config) co_return;
    if (std::ranges::count(configured_, wanted.listener, &config::endpoint::listener) > 0) continue;
    const auto opened = co_await open(config, wanted);
    if (opened) continue;
    failures_[wanted.listener] = opened.error().message;
    if (earlier_failures[wanted.listener] == opened.error().message) continue;
    node_.log().error("the listener {} stays closed, and is tried again every {} s: {}", wanted.listener,
                      listener_retry_interval.count(), opened.error().message);
  }
}

rt::task<result<void>> listener_set::open(std::shared_ptr<const config::broker_config> config, config::endpoint at) {
  MOLDAU_CO_TRY(co_await node_.security().add_listener(config, at.listener));
  const auto local = acceptor_.listen(at.listener, {at.host, at.port});
  if (!local) {
    co_await node_.security().remove_listener(at.listener);
    co_return std::unexpected<error>(local.error());
  }
  const auto told = std::ranges::find(config->advertised_listeners(), at.listener, &config::endpoint::listener);
  const config::endpoint& advertised = told == config->advertised_listeners().end() ? at : *told;
  open_.push_back({.name = at.listener,
                   .host = advertised.host.empty() ? host_name_ : advertised.host,
                   .port = advertised.port == 0 ? local->port : advertised.port,
                   .bound = {at.host, local->port},
                   .protocol = at.protocol});
  node_.log().info("the listener {} ({}) is open on {}, and advertised as {}", at.listener, name(at.protocol),
                   local->to_string(), rt::endpoint{open_.back().host, open_.back().port}.to_string());
  configured_.push_back(std::move(at));
  on_change_();
  co_return result<void>();
}

}  // namespace moldau::broker
