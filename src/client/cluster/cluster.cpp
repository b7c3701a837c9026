#include "client/cluster/cluster.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "client/cluster/meaning.hpp"
#include "client/cluster/security.hpp"
#include "client/default_log.hpp"
#include "client/guarded_log.hpp"
#include "client/interceptors.hpp"
#include "client/time.hpp"
#include "core/values/backoff.hpp"
#include "core/wire/protocol/find_coordinator_request.hpp"
#include "core/wire/protocol/find_coordinator_response.hpp"
#include "core/wire/protocol/metadata_request.hpp"

namespace moldau::client {

using namespace wire::protocol;

rt::duration with_jitter(rt::world& world, std::int64_t wait_ms) {
  const std::int64_t part = bounded_ms(wait_ms) / 5 + 1;
  return std::chrono::milliseconds(bounded_ms(wait_ms) - part / 2 +
                                   static_cast<std::int64_t>(world.random() % static_cast<std::uint64_t>(part)));
}

retry_timer::retry_timer(cluster& of, std::int64_t within_ms)
    : of_(of), next_ms_(of.options().retry_backoff_ms), deadline_(later(of.world().now(), within_ms)) {}

bool retry_timer::is_over() const {
  return of_.world().now() >= deadline_;
}

std::int64_t retry_timer::left_ms() const {
  return std::max<std::int64_t>(
      0, std::chrono::duration_cast<std::chrono::milliseconds>(deadline_ - of_.world().now()).count());
}

rt::task<bool> retry_timer::wait() {
  const rt::duration wait = with_jitter(of_.world(), next_ms_);
  next_ms_ = values::backoff_ms(next_ms_, 1, std::max(next_ms_, of_.options().retry_backoff_max_ms));
  if (of_.world().now() + wait >= deadline_) co_return false;
  co_return co_await of_.nap(wait);
}

bool may_retry(errc code) {
  return is_retriable(code) || code == errc::closed || code == errc::broker_not_available || code == errc::io_error;
}

result<rt::endpoint> parse_server(std::string_view text) {
  const auto wrong = [&] {
    return fail(errc::invalid_argument, fmt::format("'{}' isn't a server's address: write host:port", text));
  };
  // Kafka's clients skip a listener's name, so that a broker's `advertised.listeners` can be copied.
  const std::size_t name_end = text.find("://");
  const std::string_view address = name_end == std::string_view::npos ? text : text.substr(name_end + 3);
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos || colon == 0 || address.contains('/')) return wrong();
  std::string_view host = address.substr(0, colon);
  const std::string_view port = address.substr(colon + 1);
  std::uint16_t number = 0;
  const auto [end, code] = std::from_chars(port.data(), port.data() + port.size(), number);
  if (code != std::errc() || end != port.data() + port.size() || number == 0) return wrong();
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') host = host.substr(1, host.size() - 2);
  return rt::endpoint{std::string(host), number};
}

cluster::cluster(rt::world& world, client_options options) : world_(world), options_(std::move(options)) {
  options_.log = guarded_log(std::move(options_.log));
  if (options_.security.protocol != security_protocol::plaintext) {
    credentials_ = std::make_shared<credentials>(world_, options_);
  }
  if (options_.ignored_properties.empty()) return;
  std::string warning =
      fmt::format("these properties have no effect: {}", fmt::join(options_.ignored_properties, ", "));
  log_by_default(*this, warning);
  world_.post([take = options_.log, warning = std::move(warning)] {
    if (take) take(log_severity::warn, "client: " + warning);
  });
}

void cluster::log(log_severity severity, std::string_view text) const {
  if (options_.log) options_.log(severity, fmt::format("client: {}", text));
  if (severity >= log_severity::warn) log_by_default(options_, world_, text, false);
}

std::int64_t cluster::now_ms() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(world_.now().time_since_epoch()).count();
}

rt::task<bool> cluster::nap(rt::duration time) {
  const auto self = shared_from_this();
  // Without a pause (`retry.backoff.ms=0`) whoever fails at once and tries again would keep the thread from the very
  // answer that he waits for.
  const rt::time_point until = world_.now() + std::max<rt::duration>(time, std::chrono::milliseconds(1));
  const auto timer = world_.post_at(until, [self] { self->closing_.notify_all(); });
  // Other naps' ends wake this one too.
  while (!closed_ && world_.now() < until) co_await closing_.wait();
  co_return !closed_;
}

error cluster::with_cause(error why) const {
  if (why.code != errc::closed || closed_) return why;
  return {errc::network_exception, drop_reason_};
}

void cluster::note_error(error why) {
  last_error_.emplace(world_.now(), std::move(why));
}

std::string cluster::last_error_since(rt::time_point since) const {
  if (!last_error_ || last_error_->first < since) return {};
  return fmt::format("; last error: {}", last_error_->second.message);
}

rt::task<result<connection_ptr>> cluster::any_broker() {
  const auto self = shared_from_this();
  auto to = co_await any();
  const bool is_stale =
      !brokers_learned_at_ || world_.now() - *brokers_learned_at_ >=
                                  wait_time(std::max(options_.metadata_max_age_ms, options_.retry_backoff_max_ms));
  if (to && is_stale && metadata_in_flight_ == 0) rt::spawn(refresh_brokers(self));
  co_return to;
}

rt::task<void> cluster::refresh_brokers(std::shared_ptr<cluster> self) {
  // After a failure the list stays stale, and the next request tries again.
  static_cast<void>(co_await self->refresh({}));
}

void cluster::rebootstrap(std::string_view why) {
  ++rebootstraps_;
  unanswered_since_.reset();
  log_retry(*this, fmt::format("beginning again with the bootstrap servers: {}", why));
  view_.forget_all();
  brokers_learned_at_.reset();
  drop_reason_ = why;
  coordinators_.clear();
  // What waits on one of these hears of it and is tried again where the cluster is now.
  for (const auto& [key, known] : std::map(links_)) {
    if (known->connection) known->connection->close();
    known->not_before = {};
  }
}

rt::task<result<connection_ptr>> cluster::controller() {
  if (view_.controller() == no_broker || !view_.nodes().contains(view_.controller())) {
    MOLDAU_CO_TRY(co_await refresh({}));
  }
  // A broker passes what it can't do itself on to the controller.
  if (view_.controller() == no_broker) co_return co_await any();
  const auto node = view_.nodes().find(view_.controller());
  if (node != view_.nodes().end() && link_to(node->second.at, link_use::general)->at->is_silent()) {
    connect_in_background(view_.controller(), link_use::general);
    co_return co_await any();
  }
  co_return co_await broker(view_.controller());
}

void cluster::forget_coordinator(const std::string& key, coordinator_type type) {
  coordinators_.erase({type, key});
  wants_another_broker_ = true;
}

broker_id cluster::coordinator_id(const std::string& key, coordinator_type type) const {
  const auto found = coordinators_.find({type, key});
  return found == coordinators_.end() ? no_broker : found->second.first;
}

rt::task<result<connection_ptr>> cluster::coordinator(std::string key, link_use use, coordinator_type type) {
  if (const auto known = coordinators_.find({type, key}); known != coordinators_.end()) {
    auto to = co_await connect(known->second.second, use);
    if (to) co_return to;
    forget_coordinator(key, type);
  }
  MOLDAU_CO_TRY_ASSIGN(const connection_ptr asked, co_await any_broker());
  find_coordinator_request request{.key = key, .key_type = static_cast<std::int8_t>(type), .coordinator_keys = {}};
  MOLDAU_CO_TRY_ASSIGN(const std::int16_t version,
                       asked->api_versions().choose(
                           find_coordinator_request::api_key, "FindCoordinator",
                           {find_coordinator_request::min_version, find_coordinator_request::max_stable_version}));
  if (version >= 4) {
    request.key = {};
    request.coordinator_keys = {key};
  }
  const auto response = co_await asked->call_at<find_coordinator_response>(version, std::move(request));
  if (!response) co_return std::unexpected(with_cause(response.error()));
  const auto& answer = *response;
  find_coordinator_response::coordinator found{.key = key,
                                               .node_id = answer->node_id,
                                               .host = answer->host,
                                               .port = answer->port,
                                               .error_code = answer->error_code};
  if (version >= 4) {
    if (answer->coordinators.empty()) co_return fail(errc::malformed, "FindCoordinator was answered for no key");
    found = answer->coordinators.front();
  }
  if (found.error_code != errc::none) {
    wants_another_broker_ = true;
    if (found.error_code == errc::group_authorization_failed)
      co_return fail(found.error_code, fmt::format("group '{}': {}", key, meaning(found.error_code)));
    if (type == coordinator_type::group) {
      co_return fail(found.error_code, fmt::format("no coordinator for group '{}' yet", key));
    }
    co_return fail(found.error_code,
                   fmt::format("no coordinator for transactional id '{}': {}", key, meaning(found.error_code)));
  }
  rt::endpoint at{std::string(found.host), static_cast<std::uint16_t>(found.port)};
  coordinators_[{type, key}] = {found.node_id, at};
  co_return co_await connect(std::move(at), use);
}

rt::task<result<void>> cluster::ask_metadata(const std::set<std::string>* topics, bool may_create,
                                             std::vector<std::string>* names) {
  const auto self = shared_from_this();
  if (topics != nullptr && std::ranges::any_of(*topics, [this](const std::string& name) {
        const topic_view* known = view_.topic(name);
        return known != nullptr && known->is_suspect();
      })) {
    wants_another_broker_ = true;
  }
  ++metadata_in_flight_;
  auto done = co_await exchange_metadata(topics, may_create, names);
  --metadata_in_flight_;
  co_return done;
}

rt::task<result<void>> cluster::exchange_metadata(const std::set<std::string>* topics, bool may_create,
                                                  std::vector<std::string>* names) {
  if (!unanswered_since_) unanswered_since_ = world_.now();
  const auto failed = [&](error why) -> result<void> {
    // KIP-1102: brokers that take connections and don't answer are no better than those that are gone.
    const bool is_over =
        unanswered_since_ && world_.now() - *unanswered_since_ >= wait_time(options_.rebootstrap_trigger_ms);
    if (!closed_ && options_.metadata_recovery == metadata_recovery::rebootstrap &&
        (is_over || why.code == errc::rebootstrap_required)) {
      rebootstrap(why.message);
      if (!peer::is_refusal(why.code)) why.code = errc::network_exception;
    }
    return std::unexpected(std::move(why));
  };
  auto to = co_await any();
  if (!to) co_return failed(to.error());
  metadata_request request{.allow_auto_topic_creation = may_create};
  if (topics == nullptr) {
    request.topics.reset();
  } else {
    for (const std::string& name : *topics) request.topics->push_back({.name = name});
  }
  ++metadata_requests_;
  const std::int64_t asked_ms = now_ms();
  // Version 4 is the first that can keep a question from making the topic; all brokers in use know it.
  const auto answer = co_await (*to)->call<metadata_response>(std::move(request), {.version_min = 4});
  if (!answer) co_return failed(with_cause(answer.error()));
  if ((*answer)->error_code != errc::none) {
    co_return failed({(*answer)->error_code, "the broker can't tell its metadata"});
  }
  unanswered_since_.reset();
  if (auto same = check_cluster_id((*answer)->cluster_id, (*to)->remote()); !same) {
    co_return failed(std::move(same).error());
  }
  view_.apply(answer->message, now_ms());
  brokers_learned_at_ = world_.now();
  // What an answer about all leaves out isn't there any more, but for what came up since the question.
  if (topics == nullptr) view_.drop_untold(asked_ms);
  // One that has ended still has the memory for its largest answers, and its broker may never come back.
  for (const auto& [key, known] : links_) {
    if (known->connection && !known->connection->is_open()) known->connection.reset();
  }
  if (names != nullptr) {
    for (const auto& topic : (*answer)->topics) {
      if (topic.name && topic.error_code == errc::none) names->emplace_back(*topic.name);
    }
  }
  co_return result<void>();
}

/// Two clusters never come into one view. Another one's answer is refused; where the bootstrap servers lead to it, the
/// client begins there with nothing.
result<void> cluster::check_cluster_id(const std::optional<std::string_view>& told, const rt::endpoint& by) {
  const std::string before = view_.cluster_id();
  if (!told || before.empty() || *told == before) return {};
  error why{errc::inconsistent_cluster_id, fmt::format("{} belongs to cluster '{}', but this client is connected to "
                                                       "cluster '{}': all bootstrap.servers must belong to one cluster",
                                                       by.to_string(), *told, before)};
  if (refused_cluster_ != *told) log(log_severity::error, why.message);
  refused_cluster_ = *told;
  if (!view_.nodes().empty()) {
    if (options_.metadata_recovery == metadata_recovery::rebootstrap) why.code = errc::rebootstrap_required;
    return std::unexpected(std::move(why));
  }
  view_ = {};
  coordinators_.clear();
  return {};
}

rt::task<result<void>> cluster::refresh(std::set<std::string> topics, bool may_create) {
  co_return co_await ask_metadata(&topics, may_create, nullptr);
}

rt::task<result<std::vector<std::string>>> cluster::refresh_all() {
  std::vector<std::string> names;
  retry_timer timer(*this, options_.api_timeout_ms);
  while (true) {
    const auto asked = co_await ask_metadata(nullptr, false, &names);
    if (asked) co_return names;
    if (closed_ || !may_retry(asked.error().code) || !co_await timer.wait()) co_return std::unexpected(asked.error());
  }
}

bool cluster::is_fresh(const topic_view* known) const {
  return known != nullptr && known->code == errc::none && known->learned_ms != INT64_MIN &&
         now_ms() - known->learned_ms < options_.metadata_max_age_ms;
}

rt::task<result<void>> cluster::learn(std::set<std::string> topics) {
  std::erase_if(topics, [this](const std::string& name) { return is_fresh(view_.topic(name)); });
  // One alone is left to `topic`.
  if (topics.size() < 2) co_return result<void>();
  co_return co_await refresh(std::move(topics));
}

rt::task<result<const topic_view*>> cluster::topic(std::string name, bool may_create, std::int64_t within_ms) {
  retry_timer timer(*this, within_ms);
  error last;
  for (bool has_time = true; has_time; has_time = co_await timer.wait()) {
    const topic_view* known = view_.topic(name);
    if (is_fresh(known)) co_return known;
    std::set<std::string> wanted;
    wanted.insert(name);
    const auto asked = co_await refresh(std::move(wanted), may_create);
    if (!asked) {
      last = asked.error();
      if (closed_ || !may_retry(last.code)) co_return std::unexpected(last);
      continue;
    }
    known = view_.topic(name);
    if (known != nullptr && known->code == errc::none) co_return known;
    const errc code = known != nullptr ? known->code : errc::unknown_topic_or_partition;
    last = {code, code == errc::unknown_topic_or_partition
                      ? fmt::format("there is no topic '{}'", name)
                      : fmt::format("topic '{}' can't be used: {}", name, meaning(code))};
    if (!is_retriable(code)) co_return std::unexpected(last);
    // A topic that nobody makes won't come by waiting.
    if (code == errc::unknown_topic_or_partition && !may_create) co_return std::unexpected(last);
  }
  co_return std::unexpected(last);
}

void cluster::close() {
  if (std::exchange(closed_, true)) return;
  const auto self = shared_from_this();
  if (credentials_) credentials_->close();
  // A copy: whoever is woken may look for another connection, and hear that the client is closed.
  for (const auto& [key, known] : std::map(links_)) {
    if (known->connection) known->connection->close();
    known->news.notify_all();
  }
  closing_.notify_all();
}

namespace {

void add_traffic(const peer::traffic& from, broker_statistics& to) {
  to.requests += from.requests;
  to.responses += from.responses;
  to.timeouts += from.timeouts;
  to.sent_bytes += from.sent_bytes;
  to.received_bytes += from.received_bytes;
  to.in_flight += from.in_flight;
  to.request_time.count += from.responses;
  to.request_time.total_us += from.total_us;
  to.request_time.longest_us = std::max(to.request_time.longest_us, from.longest_us);
  to.request_time.recent_us = std::max(to.request_time.recent_us, from.recent_us);
}

}  // namespace

statistics cluster::count(std::string kind) const {
  statistics out{
      .client_id = options_.client_id,
      .kind = std::move(kind),
      .time_us = std::chrono::duration_cast<std::chrono::microseconds>(world_.now().time_since_epoch()).count(),
      .cluster_id = view_.cluster_id(),
      .topics = view_.topic_count(),
      .metadata_requests = metadata_requests_,
      .rebootstraps = rebootstraps_};
  std::map<std::string, broker_id> ids;
  for (const auto& [id, node] : view_.nodes()) ids[node.at.to_string()] = id;
  std::map<std::string, broker_statistics> by_address;
  for (const auto& [key, known] : links_) {
    auto& broker = by_address[key.second];
    broker.address = key.second;
    if (const auto id = ids.find(key.second); id != ids.end()) broker.id = id->second;
    if (known->connection && known->connection->is_open()) ++broker.connections;
    broker.is_connected = broker.connections > 0;
    broker.connects += known->connects;
    broker.connect_failures += known->connect_failures;
    broker.disconnects += known->disconnects;
    add_traffic(*known->traffic, broker);
  }
  for (auto& [address, broker] : by_address) out.brokers.push_back(std::move(broker));
  return out;
}

void cluster::report_statistics(std::string kind, std::function<void(statistics&)> add) {
  if (!options_.on_statistics || options_.statistics_interval_ms <= 0) return;
  world_.post([self = shared_from_this(), kind = std::move(kind), add = std::move(add)]() mutable {
    rt::spawn(reporting(std::move(self), std::move(kind), std::move(add)));
  });
}

rt::task<void> cluster::reporting(std::shared_ptr<cluster> self, std::string kind,
                                  std::function<void(statistics&)> add) {
  while (co_await self->nap(wait_time(self->options_.statistics_interval_ms))) {
    statistics counted = self->count(kind);
    if (add) add(counted);
    try {
      self->options_.on_statistics(counted);
    } catch (...) {
      log_exception(self->options_.log, caught_exception("on_statistics"));
    }
  }
}

}  // namespace moldau::client
