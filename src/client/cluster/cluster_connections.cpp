#include <fmt/format.h>

#include <algorithm>

#include "client/cluster/cluster.hpp"
#include "client/cluster/security.hpp"
#include "client/default_log.hpp"
#include "client/time.hpp"
#include "core/values/backoff.hpp"

/// The cluster's connections: making them, choosing one, and reacting to failures.
namespace moldau::client {

namespace {

/// Longer than a broker lags behind the controller without being fenced (`broker.session.timeout.ms`, nine seconds).
constexpr std::int64_t pin_duration_ms = 10'000;

/// The head start of one address over the next when any broker will do.
std::int64_t head_start_ms(const client_options& options) {
  return std::min<std::int64_t>(500, options.connect_timeout_ms / 4);
}

/// The wait for a connection to an address that has timed out already. The attempt itself continues.
std::int64_t silent_wait_ms(const client_options& options) {
  return std::clamp<std::int64_t>(options.retry_backoff_max_ms, 100, 1'000);
}

}  // namespace

cluster::link_ptr cluster::link_to(const rt::endpoint& at, link_use use) {
  const auto [slot, is_new] = links_.try_emplace({use, at.to_string()});
  if (is_new) {
    const std::string& name = slot->first.second;
    auto& shared = addresses_[name];
    if (!shared) shared = std::make_shared<address>(address{.name = name});
    slot->second = std::make_shared<link>();
    slot->second->at = shared;
  }
  return slot->second;
}

rt::task<result<connection_ptr>> cluster::connect(rt::endpoint to, link_use use) {
  const auto self = shared_from_this();
  const link_ptr over = link_to(to, use);
  std::uint64_t awaited = 0;
  std::optional<rt::time_point> give_up_at;
  while (true) {
    if (closed_) co_return fail(errc::closed, "the client has been closed");
    if (over->is_open()) co_return over->connection;
    if (awaited != 0 && over->attempt >= awaited && !over->connecting) co_return std::unexpected(over->last_failure);
    std::unique_ptr<rt::timer> wake;
    if (over->connecting) {
      if (awaited == 0) awaited = over->attempt;
      if (over->at->is_silent()) {
        if (!give_up_at) give_up_at = later(world_.now(), silent_wait_ms(options_));
        if (world_.now() >= *give_up_at) co_return std::unexpected(*over->at->failure);
        wake = world_.post_at(*give_up_at, [over] { over->news.notify_all(); });
      }
    } else if (world_.now() < over->not_before) {
      wake = world_.post_at(over->not_before, [over] { over->news.notify_all(); });
    } else {
      awaited = over->attempt + 1;
      start_attempt(over, to);
      // It may have ended inside the call.
      continue;
    }
    co_await over->news.wait();
  }
}

void cluster::start_attempt(const link_ptr& over, const rt::endpoint& to) {
  over->connecting = true;
  ++over->attempt;
  rt::spawn(establish(shared_from_this(), over, to));
}

void cluster::connect_in_background(broker_id id, link_use use) {
  const auto node = view_.nodes().find(id);
  if (closed_ || node == view_.nodes().end()) return;
  link_ptr over = link_to(node->second.at, use);
  // If this link is open, the failure was another's. Only a new connection shows that the broker is well again.
  if (over->is_open()) over = link_to(node->second.at, link_use::probe);
  if (over->is_open()) {
    over->at->failure.reset();
  } else if (!over->connecting && world_.now() >= over->not_before) {
    start_attempt(over, node->second.at);
  }
}

/// The connection timeout covers the ApiVersions exchange too: the kernel accepts connections for a frozen broker. An
/// attempt that succeeds after its timeout is still used, unless a later one was faster.
rt::task<void> cluster::establish(std::shared_ptr<cluster> self, link_ptr over, rt::endpoint to) {
  const client_options& options = self->options_;
  const std::int64_t timeout_ms = bounded_ms(std::max(
      options.connect_timeout_ms,
      values::backoff_ms(options.connect_timeout_ms, over->failures_in_a_row, options.connect_timeout_max_ms)));
  const auto is_awaited = [over, attempt = over->attempt] { return over->connecting && over->attempt == attempt; };
  std::unique_ptr<rt::timer> deadline;
  if (timeout_ms > 0) {
    deadline = self->world_.post_at(later(self->world_.now(), timeout_ms), [self, over, is_awaited, timeout_ms] {
      if (!is_awaited()) return;
      self->on_connect_failed(*over, {errc::timed_out, fmt::format("can't connect to {}: it didn't answer within {} ms",
                                                                   over->at->name, timeout_ms)});
    });
  }
  const auto is_in_use = std::make_shared<bool>(false);
  peer::connection_options chosen{
      .client_id = options.client_id,
      .connect_timeout_ms = timeout_ms,
      .request_timeout_ms = options.request_timeout_ms,
      .buffers = {.send_bytes = options.send_buffer_bytes, .receive_bytes = options.receive_buffer_bytes},
      .idle_max_ms = bounded_ms(options.connections_idle_max_ms),
      .traffic = over->traffic,
      .on_end = [weak = self->weak_from_this(), of = std::weak_ptr(over), is_in_use](const error& why) {
        const auto alive = weak.lock();
        const auto broken = of.lock();
        if (alive && broken && *is_in_use && why.code != errc::closed) alive->on_disconnected(*broken, why);
      }};
  if (self->credentials_) {
    auto security = co_await self->credentials_->for_new_connection();
    if (self->closed_) security = fail(errc::closed, "the client has been closed");
    if (!security) {
      if (is_awaited()) self->on_connect_failed(*over, security.error());
      co_return;
    }
    chosen.security = *std::move(security);
  }
  chosen.security.detect_sasl = over->closed_unanswered >= 2;
  auto opened = co_await peer::connection::open(self->world_, std::move(to), std::move(chosen));
  deadline.reset();
  if (!opened) {
    if (is_awaited()) self->on_connect_failed(*over, opened.error());
    co_return;
  }
  if (is_awaited()) over->connecting = false;
  if (self->closed_ || over->is_open()) {
    (*opened)->close();
  } else {
    *is_in_use = true;
    ++over->connects;
    over->responses_at_open = over->traffic->responses;
    if (over->closed_unanswered >= 2) over->closed_unanswered = 0;
    over->failures_in_a_row = 0;
    over->not_before = {};
    over->connection = *opened;
    over->at->failure.reset();
    self->log(log_severity::debug, fmt::format("connected to {}", over->at->name));
  }
  over->news.notify_all();
}

void cluster::on_connect_failed(link& of, error why) {
  of.connecting = false;
  if (!closed_ && !of.is_open()) {
    ++of.connect_failures;
    if (credentials_ && why.code == errc::invalid_config) credentials_->note_refusal();
    if (!peer::is_refusal(why.code)) of.closed_unanswered = 0;
    lost(of, std::move(why));
  }
  of.news.notify_all();
}

void cluster::on_disconnected(link& of, const error& why) {
  ++of.disconnects;
  const bool is_unanswered = why.code == errc::network_exception && of.traffic->responses == of.responses_at_open;
  of.closed_unanswered = is_unanswered ? of.closed_unanswered + 1 : 0;
  lost(of, why);
  if (why.code != errc::timed_out) return;
  // Otherwise each connection to a frozen broker would wait for a timeout of its own.
  std::vector<connection_ptr> others;
  for (const auto& [key, known] : links_) {
    if (known->at == of.at && known->is_open()) others.push_back(known->connection);
  }
  drop_reason_ = why.message;
  for (const connection_ptr& other : others) other->close();
}

void cluster::lost(link& of, error why) {
  const std::int64_t wait_ms =
      values::backoff_ms(options_.reconnect_backoff_ms, of.failures_in_a_row, options_.reconnect_backoff_max_ms);
  ++of.failures_in_a_row;
  of.at->last_lost = world_.now();
  of.at->failure = why;
  of.not_before = of.at->last_lost + with_jitter(world_, wait_ms);
  // The broker may have left, moved or handed its roles over.
  std::erase_if(coordinators_, [&](const auto& entry) { return entry.second.second.to_string() == of.at->name; });
  brokers_learned_at_.reset();
  wants_another_broker_ = true;
  if (peer::is_refusal(why.code)) {
    log(log_severity::error, why.message);
  } else if (why.code == errc::timed_out) {
    log(log_severity::warn, why.message);
  } else {
    log_retry(*this, why.message);
  }
  note_error(why);
  of.last_failure = std::move(why);
}

bool cluster::is_reachable(broker_id id) const {
  const auto node = view_.nodes().find(id);
  if (node == view_.nodes().end()) return false;
  const auto known = addresses_.find(node->second.at.to_string());
  return known == addresses_.end() || !known->second->failure;
}

rt::task<result<connection_ptr>> cluster::broker(broker_id id, link_use use) {
  const auto found = view_.nodes().find(id);
  if (found == view_.nodes().end()) {
    if (view_.nodes().empty() && rebootstraps_ > 0) {
      co_return fail(errc::broker_not_available, fmt::format("no broker can be reached: {}", drop_reason_));
    }
    co_return fail(errc::broker_not_available, fmt::format("broker {} isn't in the cluster's list", id.value()));
  }
  co_return co_await connect(found->second.at, use);
}

struct cluster::connect_race {
  connection_ptr winner;
  error last_failure{errc::invalid_argument, "no bootstrap server was given"};
  std::size_t running = 0;
  rt::time_point next_start{};
  rt::event news;
};

rt::task<void> cluster::enter_race(std::shared_ptr<cluster> self, std::shared_ptr<connect_race> race, rt::endpoint to) {
  auto got = co_await self->connect(std::move(to), link_use::general);
  --race->running;
  if (!got) {
    // A refusal says more than that another address is down.
    if (!peer::is_refusal(race->last_failure.code)) race->last_failure = std::move(got).error();
    race->next_start = {};
  } else if (!race->winner) {
    race->winner = *std::move(got);
  }
  race->news.notify_all();
}

/// Tries the addresses in the order of their last failures. The next attempt starts when one fails or has used up its
/// head start, and the first connection wins.
rt::task<result<connection_ptr>> cluster::first_of(std::vector<rt::endpoint> candidates) {
  std::multimap<rt::time_point, rt::endpoint> in_order;
  for (rt::endpoint& at : candidates) {
    const rt::time_point lost = link_to(at, link_use::general)->at->last_lost;
    in_order.emplace(lost, std::move(at));
  }
  const auto race = std::make_shared<connect_race>();
  auto next = in_order.begin();
  while (!race->winner && (race->running > 0 || next != in_order.end())) {
    if (closed_) co_return fail(errc::closed, "the client has been closed");
    std::unique_ptr<rt::timer> wake;
    if (next != in_order.end()) {
      if (world_.now() >= race->next_start) {
        race->next_start = later(world_.now(), head_start_ms(options_));
        ++race->running;
        rt::spawn(enter_race(shared_from_this(), race, (next++)->second));
        continue;
      }
      wake = world_.post_at(race->next_start, [race] { race->news.notify_all(); });
    }
    co_await race->news.wait();
  }
  if (race->winner) co_return race->winner;
  co_return std::unexpected(race->last_failure);
}

/// Null if no suitable connection is open. `of_any_use` is the last resort, and accepts silent addresses too.
connection_ptr cluster::least_loaded(bool of_any_use) {
  link_ptr idlest;
  for (const auto& [key, known] : links_) {
    if (!known->is_open() || (known->at->is_silent() && !of_any_use)) continue;
    // Behind a join, which waits for the other members, nothing is answered in time.
    const bool may_ask = key.first == link_use::general ||
                         (of_any_use && (key.first == link_use::fetch || known->connection->in_flight() == 0));
    const auto rank = [](const link& of) { return std::pair(of.connection->in_flight(), of.turn); };
    if (may_ask && (!idlest || rank(*known) < rank(*idlest))) idlest = known;
  }
  if (!idlest) return nullptr;
  // They take turns: a broker that is cut off from the controllers serves stale metadata for as long as it is asked.
  idlest->turn = ++turns_;
  return idlest->connection;
}

/// Taking turns needs connections to at least two brokers.
void cluster::connect_to_another_broker() {
  std::size_t connected = 0;
  std::optional<std::pair<rt::time_point, broker_id>> best;
  for (const auto& [id, node] : view_.nodes()) {
    const std::string name = node.at.to_string();
    const auto found = links_.find({link_use::general, name});
    if (found != links_.end() && found->second->is_open()) {
      ++connected;
    } else if (found == links_.end() || !found->second->connecting) {
      const auto known = addresses_.find(name);
      const rt::time_point lost = known == addresses_.end() ? rt::time_point{} : known->second->last_lost;
      if (!best || lost < best->first) best.emplace(lost, id);
    }
  }
  if (connected < 2 && view_.nodes().size() > 1 && best) connect_in_background(best->second, link_use::general);
}

void cluster::pin(peer::connection& to) {
  pinned_ = to.weak_from_this();
  pinned_until_ = later(world_.now(), pin_duration_ms);
}

connection_ptr cluster::pinned() const {
  connection_ptr to = pinned_.lock();
  return to && to->is_open() && world_.now() < pinned_until_ ? to : nullptr;
}

rt::task<result<connection_ptr>> cluster::any() {
  const auto self = shared_from_this();
  if (auto open = pinned()) co_return open;
  if (auto open = least_loaded(false)) {
    if (std::exchange(wants_another_broker_, false)) connect_to_another_broker();
    co_return open;
  }
  if (!view_.nodes().empty()) {
    std::vector<rt::endpoint> known;
    for (const auto& [id, node] : view_.nodes()) known.push_back(node.at);
    auto got = co_await first_of(std::move(known));
    if (got || closed_) co_return got;
    // Where names can't be looked up for a while, what is connected goes on: to begin again would end that too.
    if (auto open = least_loaded(true)) co_return open;
    if (options_.metadata_recovery == metadata_recovery::none) co_return got;
    // KIP-899
    rebootstrap(got.error().message);
  }
  std::vector<rt::endpoint> bootstrap;
  const std::size_t count = options_.bootstrap_servers.size();
  for (std::size_t i = 0; i < count; ++i) {
    MOLDAU_CO_TRY_ASSIGN(auto at, parse_server(options_.bootstrap_servers[(next_bootstrap_ + i) % count]));
    bootstrap.push_back(std::move(at));
  }
  ++next_bootstrap_;
  co_return co_await first_of(std::move(bootstrap));
}

}  // namespace moldau::client
