#include "sql/serve/access.hpp"

#include <fmt/format.h>

#include "core/security/sasl/scram_keys.hpp"
#include "sql/serve/earlier_writes.hpp"

namespace moldau::serve {
namespace {

constexpr std::chrono::seconds right_lifetime{5};
constexpr std::chrono::seconds login_lifetime{60};

/// A stop token that follows another one, and a time limit.
class time_limit {
 public:
  time_limit(rt::world& home, std::int64_t limit_ms, const std::stop_token& outer)
      : limit_ms_(limit_ms),
        outer_(outer),
        link_(outer, [this] { source_.request_stop(); }),
        timer_(home.post_at(home.now() + std::chrono::milliseconds(limit_ms), [this] { source_.request_stop(); })) {}

  [[nodiscard]] std::stop_token token() const { return source_.get_token(); }
  /// Tells the two causes of a `cancelled` apart.
  [[nodiscard]] std::unexpected<error> explain(error why, std::string_view subject) const {
    if (!source_.stop_requested()) return std::unexpected(std::move(why));
    if (outer_.stop_requested()) return fail(errc::cancelled, "the request was cancelled");
    return fail(errc::request_timed_out, fmt::format("{} has taken over {} ms", subject, limit_ms_));
  }

 private:
  std::int64_t limit_ms_;
  std::stop_token outer_;
  std::stop_source source_;
  std::stop_callback<std::function<void()>> link_;
  std::unique_ptr<rt::timer> timer_;
};

}  // namespace

rt::task<void> turn_queue::take() {
  if (free_ > 0) {
    --free_;
    co_return;
  }
  rt::event turn;
  waiting_.push_back(&turn);
  co_await turn.wait();
}

void turn_queue::release() {
  if (waiting_.empty()) {
    ++free_;
    return;
  }
  // Posted, so that a long queue doesn't grow the stack.
  home_.post([next = waiting_.front()] { next->notify_all(); });
  waiting_.pop_front();
}

rt::task<result<void>> turn_queue::run(std::function<result<void>()> call) {
  co_await take();
  const auto guarded = [&]() -> result<void> {
    try {
      return call();
    } catch (const std::exception& why) {
      return fail(errc::unknown_server_error, why.what());
    }
  };
  result<void> done = co_await home_.offload(guarded);
  release();
  co_return done;
}

service_parts::service_parts(rt::world& on, const options& with, client::admin admin)
    : home(on),
      settings(with),
      tables(on, with, std::move(admin)),
      runner(with, tables),
      lookups(metrics.make_counter("moldau_serve_lookups_total", "Lookups by key, which need no query")),
      failed_queries(metrics.make_counter("moldau_serve_failed_queries_total", "Queries that ended with an error")),
      query_seconds(
          metrics.make_histogram("moldau_serve_query_seconds", "The time of a query, with its wait for a turn")),
      failed_logins(metrics.make_counter("moldau_serve_failed_logins_total", "Logins with a wrong name or password")),
      slow_subscribers(metrics.make_counter("moldau_serve_slow_subscribers_total",
                                            "Subscribers that were disconnected as too slow")),
      subscribers(metrics.make_gauge("moldau_serve_subscribers", "Open subscriptions")),
      connections(metrics.make_gauge("moldau_serve_connections", "Open connections of both protocols")) {}

std::string service_parts::write_metrics() {
  std::vector<std::unique_ptr<base::gauge>> gauges;
  const auto add = [&](std::string_view name, std::string_view help, auto value) {
    gauges.emplace_back(metrics.make_gauge(name, help))->set(static_cast<double>(value));
  };
  const table_registry::totals counted = tables.count();
  add("moldau_serve_copies", "Loaded copies of views and topics", counted.copies);
  add("moldau_serve_stale_copies", "Copies whose answers have a warning", counted.stale_copies);
  add("moldau_serve_rows", "Rows in all copies", counted.rows);
  add("moldau_serve_memory_bytes", "The copies' rows and indexes in memory", tables.blocks().memory_bytes());
  add("moldau_serve_disk_bytes", "The copies' rows on disk", tables.blocks().disk_bytes());
  return metrics.text();
}

user_access::user_access(service_parts& parts, std::shared_ptr<account> user)
    : parts_(parts),
      user_(std::move(user)),
      login_expires_at_(parts.home.now() + login_lifetime),
      turns_(parts.home, 1) {}

std::shared_ptr<served_table> user_access::find_granted(std::string_view name) const {
  const auto found = grants_.find(name);
  if (found == grants_.end()) return nullptr;
  std::shared_ptr<served_table> table = found->second.table.lock();
  if (!table || table->stop.stop_requested()) return nullptr;
  // A name in another case may get a topic of its own.
  const bool may_expire = !user_->is_anonymous() || table->name() != name;
  if (may_expire && parts_.home.now() >= found->second.expires_at) return nullptr;
  table->is_used.store(true, std::memory_order_relaxed);
  return table;
}

std::optional<table_state> user_access::find_open(std::string_view name) {
  const std::shared_ptr<served_table> table = find_granted(name);
  auto state = table ? table->state() : std::nullopt;
  return state && *state ? std::optional(**std::move(state)) : std::nullopt;
}

rt::task<result<void>> user_access::check_login() {
  if (user_->is_anonymous()) co_return result<void>();
  result<void> checked;
  if (!is_refused_ && parts_.home.now() >= login_expires_at_) {
    co_await turns_.take();
    if (!is_refused_ && parts_.home.now() >= login_expires_at_) {
      checked = co_await parts_.checks.run([this] { return user_->check_password(); });
      if (checked) login_expires_at_ = parts_.home.now() + login_lifetime;
      is_refused_ = !checked && checked.error().code == errc::sasl_authentication_failed;
    }
    turns_.release();
  }
  if (is_refused_) co_return fail(errc::sasl_authentication_failed, "the password is no longer valid");
  co_return checked;
}

rt::task<result<std::shared_ptr<served_table>>> user_access::authorize(std::string name) {
  constexpr std::size_t grants_max = 1024;
  if (auto table = find_granted(name)) co_return table;
  if (auto table = user_->is_anonymous() ? parts_.tables.find(name) : nullptr) {
    // A copy also answers while the brokers don't.
    grants_[name] = {table, {}};
    co_return table;
  }
  const result<void> logged_in = co_await check_login();
  if (!logged_in) co_return std::unexpected(logged_in.error());
  const std::uint64_t outages = outages_;
  co_await turns_.take();
  result<std::shared_ptr<served_table>> out = find_granted(name);
  if (*out == nullptr && outages != outages_) {
    // Otherwise each waiter would sit out the same timeout.
    out = std::unexpected(last_outage_);
  } else if (*out == nullptr) {
    const rt::time_point asked_at = parts_.home.now();
    std::string exact;
    const result<void> allowed = co_await parts_.checks.run([&]() -> result<void> {
      MOLDAU_TRY_ASSIGN(exact, user_->authorize(name, {}));
      return {};
    });
    out = allowed ? parts_.tables.open(exact) : std::unexpected(allowed.error());
    if (grants_.size() >= grants_max) grants_.clear();
    if (out) grants_[name] = {*out, std::max(asked_at + right_lifetime, parts_.home.now() + (right_lifetime / 5))};
    if (!out && (out.error().code == errc::timed_out || out.error().code == errc::network_exception)) {
      ++outages_;
      last_outage_ = out.error();
    }
  }
  turns_.release();
  co_return out;
}

rt::task<result<table_state>> user_access::open(std::string name, bool waits_for_writes, std::stop_token stop) {
  const time_limit limit(parts_.home, parts_.settings.query_timeout_ms, stop);
  const auto table = co_await authorize(name);
  if (!table) co_return std::unexpected(table.error());
  topic_ends ends;
  const std::string subject = fmt::format("{} '{}'", waits_for_writes ? "the wait for" : "the load of", name);
  if (waits_for_writes) {
    const result<void> waited = co_await parts_.waits.run([&]() -> result<void> {
      MOLDAU_TRY_ASSIGN(ends,
                        await_earlier_writes(parts_.settings, parts_.tables.admin(), (*table)->name(), limit.token()));
      return {};
    });
    if (!waited) co_return limit.explain(waited.error(), subject);
  }
  while (true) {
    if (auto state = (*table)->state(ends)) co_return *std::move(state);
    if (limit.token().stop_requested() || (*table)->stop.stop_requested())
      co_return limit.explain({errc::would_block, "the table was closed; ask again"}, subject);
    co_await (*table)->changed.wait();
  }
}

rt::task<result<std::shared_ptr<const query_answer>>> user_access::query(query_request request, std::stop_token stop) {
  const options& settings = parts_.settings;
  const rt::time_point began = parts_.home.now();
  const time_limit limit(
      parts_.home, std::min(request.timeout_ms > 0 ? request.timeout_ms : INT64_MAX, settings.query_timeout_ms), stop);
  result<void> done = co_await check_login();
  std::shared_ptr<const query_answer> out;
  const auto run = [&]() -> result<void> {
    const auto room_bytes = std::max<std::int64_t>(settings.query_memory_bytes - parts_.result_bytes, 1 << 20);
    MOLDAU_TRY_ASSIGN(query_answer answer,
                      parts_.runner.run(user_, request, static_cast<std::size_t>(room_bytes), limit.token()));
    const auto size_bytes =
        static_cast<std::int64_t>(answer.result.rows.size_bytes() + (answer.result.rows.size() * 16));
    parts_.result_bytes += size_bytes;
    out = {new query_answer(std::move(answer)), [&held = parts_.result_bytes, size_bytes](const query_answer* gone) {
             held -= size_bytes;
             delete gone;
           }};
    return {};
  };
  if (done) done = co_await parts_.queries.run(run);
  parts_.query_seconds->observe(std::chrono::duration<double>(parts_.home.now() - began).count());
  if (done) co_return out;
  parts_.failed_queries->add();
  co_return limit.explain(done.error(), "the query");
}

login_desk::login_desk(service_parts& parts, client::admin own) : parts_(parts) {
  if (parts.settings.login_mechanisms.empty())
    anonymous_ =
        std::make_shared<user_access>(parts, std::make_shared<account>("", parts.settings.reading, std::move(own)));
}

rt::task<result<std::shared_ptr<user_access>>> login_desk::log_in(std::string user, std::string password,
                                                                  std::string address) {
  constexpr std::size_t users_max = 1024;
  const std::string key = security::sasl::digest(security::sasl::mechanism::scram_sha_256,
                                                 fmt::format("{}:{}{}", user.size(), user, password));
  while (!known_.contains(key) && checking_.contains(address)) co_await checking_[address].wait();
  // A blocked address learns nothing about a password, even about one that another connection uses.
  if (throttle_.delay(address, parts_.home.now()) > rt::duration::zero())
    co_return fail(errc::throttling_quota_exceeded,
                   "too many logins from this address have failed; wait a few seconds");
  if (const auto found = known_.find(key); found != known_.end()) {
    found->second.unused_seconds = 0;
    const std::shared_ptr<user_access> access = found->second.access;
    const result<void> valid = co_await access->check_login();
    if (valid) co_return access;
    if (valid.error().code == errc::sasl_authentication_failed) known_.erase(key);
    co_return std::unexpected(valid.error());
  }
  if (known_.size() >= users_max) co_return fail(errc::would_block, "too many users are logged in");
  checking_[address];
  std::shared_ptr<account> verified;
  const result<void> done = co_await parts_.checks.run([&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(verified,
                      account::log_in(parts_.settings.reading, parts_.settings.login_mechanisms, user, password));
    return {};
  });
  std::shared_ptr<user_access> access;
  if (done) {
    access = known_.try_emplace(key, std::make_shared<user_access>(parts_, std::move(verified))).first->second.access;
  } else if (done.error().code == errc::sasl_authentication_failed) {
    parts_.failed_logins->add();
    parts_.settings.log(fmt::format("refused a login from {}", address));
    if (!throttle_.has_failed_before(address, key)) throttle_.record_failure(address, key, parts_.home.now());
  }
  checking_.extract(address).mapped().notify_all();
  if (!done) co_return std::unexpected(done.error());
  co_return access;
}

void login_desk::tick() {
  constexpr int unused_seconds_max = 300;
  for (auto next = known_.begin(); next != known_.end();) {
    known_login& one = next->second;
    one.unused_seconds = one.access.use_count() > 1 ? 0 : one.unused_seconds + 1;
    next = one.unused_seconds > unused_seconds_max ? known_.erase(next) : std::next(next);
  }
}

}  // namespace moldau::serve
