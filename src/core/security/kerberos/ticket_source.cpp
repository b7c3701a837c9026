#include "core/security/kerberos/ticket_source.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/rt/spawn.hpp"
#include "core/values/backoff.hpp"

namespace moldau::security::kerberos {
namespace {

/// How long one step of a login waits for the KDC. A later response still serves the next login.
constexpr auto kdc_wait = std::chrono::seconds(10);
/// The same if the user's cache may have the service's ticket.
constexpr auto kdc_wait_before_cache = std::chrono::seconds(2);
/// Longer than the library's own retries.
constexpr auto ticket_refresh_timeout = std::chrono::minutes(5);
constexpr std::int64_t kdc_backoff_min_ms = 250;
constexpr std::int64_t kdc_backoff_max_ms = 10'000;

std::unexpected<error> kdc_is_silent() {
  return fail(errc::network_exception, fmt::format("the KDC hasn't responded within {} s", kdc_wait.count()));
}

std::unexpected<error> tickets_are_closed() {
  return fail(errc::closed, "the client is closing");
}

}  // namespace

ticket_source::ticket_source(rt::world& home, settings chosen) : home_(home), settings_(std::move(chosen)) {}

rt::task<result<opened_context>> ticket_source::initiate_at(std::string host) {
  MOLDAU_CO_TRY_ASSIGN(const auto granting, co_await current_ticket());
  const auto initiate_with = [&](call_queue& queue, const std::shared_ptr<const ticket>& with, rt::duration timeout) {
    std::function<result<opened_context>()> job = [with, service = settings_.service_name, host] {
      return initiate(*with, service, host);
    };
    return queue.call(home_, timeout, &on_close_, std::move(job));
  };
  const std::shared_ptr<const ticket> cached = granting->cached_services;
  auto opened =
      co_await initiate_with(service_calls_[host], granting, cached != nullptr ? kdc_wait_before_cache : kdc_wait);
  const errc failure = opened ? errc::none : opened.error().code;
  if (cached != nullptr && !is_closed_ && (failure == errc::timed_out || failure == errc::network_exception)) {
    auto from_cache = co_await initiate_with(local_calls_, cached, kdc_wait);
    if (from_cache) co_return from_cache;
    if (is_closed_) co_return tickets_are_closed();
    if (failure == errc::timed_out) opened = co_await initiate_with(service_calls_[host], granting, kdc_wait);
  }
  if (!opened && opened.error().code == errc::timed_out) co_return kdc_is_silent();
  // The KDC may have a new key, or the ticket may have expired a moment ago.
  if (!opened && opened.error().code == errc::sasl_authentication_failed) note_rejection();
  co_return opened;
}

rt::task<result<void>> ticket_source::verify_server(std::shared_ptr<security_context> context, std::string reply) {
  if (is_closed_) co_return tickets_are_closed();
  std::function<result<void>()> job = [context, reply] { return context->verify_server(reply); };
  const auto verified = co_await local_calls_.call(home_, kdc_wait, &on_close_, std::move(job));
  if (!verified && verified.error().code == errc::timed_out) co_return kdc_is_silent();
  co_return verified;
}

void ticket_source::note_rejection() {
  was_rejected_ = true;
}

void ticket_source::close() {
  is_closed_ = true;
  on_close_.call_all();
  refreshed_.notify_all();
}

bool ticket_source::has_valid_ticket() const {
  return current_ != nullptr && current_->expires_at_ms > home_.wall_ms();
}

rt::task<result<std::shared_ptr<const ticket>>> ticket_source::current_ticket() {
  const bool logs_in_again = was_rejected_ && home_.now() >= next_relogin_;
  if (logs_in_again) {
    was_rejected_ = false;
    next_relogin_ = home_.now() + std::chrono::milliseconds(settings_.relogin_interval_min_ms);
  }
  if (logs_in_again || (!has_valid_ticket() && home_.now() >= next_attempt_)) start_refresh();
  // A rejection may have had another cause, so a valid ticket is worth only a short wait.
  const rt::time_point deadline = home_.now() + (has_valid_ticket() ? std::chrono::seconds(1) : kdc_wait);
  while (is_refreshing_ && !is_closed_ && (logs_in_again || !has_valid_ticket()) && home_.now() < deadline) {
    const auto limit = home_.post_at(deadline, [this] { refreshed_.notify_all(); });
    co_await refreshed_.wait();
  }
  if (is_closed_) co_return tickets_are_closed();
  if (has_valid_ticket()) co_return current_;
  if (is_refreshing_) co_return kdc_is_silent();
  if (failure_) co_return std::unexpected(*failure_);
  // It has expired by this machine's clock, but the KDC's clock decides.
  MOLDAU_ASSERT(current_ != nullptr);
  co_return current_;
}

void ticket_source::start_refresh() {
  if (is_closed_ || std::exchange(is_refreshing_, true)) return;
  rt::spawn(refresh(shared_from_this()));
}

rt::task<void> ticket_source::refresh(std::shared_ptr<ticket_source> self) {
  rt::world& home = self->home_;
  std::function<result<std::shared_ptr<const ticket>>()> job = [of = self->settings_, earlier = self->current_] {
    return obtain_ticket(of, earlier.get());
  };
  auto fresh = co_await self->granting_calls_.call(home, ticket_refresh_timeout, &self->on_close_, std::move(job));
  self->is_refreshing_ = false;
  if (self->is_closed_) co_return;
  if (fresh) {
    self->current_ = *std::move(fresh);
    self->failure_.reset();
    self->backoff_ms_ = 0;
  } else {
    const bool is_news = !self->failure_ || self->failure_->message != fresh.error().message;
    // A login reports the error itself.
    if (is_news && self->has_valid_ticket()) {
      home.log()
          .named("kerberos")
          .warn("{}; the current ticket expires in {} s", fresh.error().message,
                (self->current_->expires_at_ms - home.wall_ms()) / 1000);
    }
    self->failure_ = fresh.error();
    self->backoff_ms_ = values::next_backoff_ms(self->backoff_ms_, kdc_backoff_min_ms, kdc_backoff_max_ms);
  }
  self->next_attempt_ = home.now() + std::chrono::milliseconds(self->backoff_ms_);
  ++self->refreshes_;
  if (self->has_valid_ticket()) rt::spawn(refresh_later(self, home, self->refresh_delay_ms(), self->refreshes_));
  self->refreshed_.notify_all();
}

rt::task<void> ticket_source::refresh_later(std::weak_ptr<ticket_source> source, rt::world& home, std::int64_t delay_ms,
                                            std::uint64_t after_refreshes) {
  // Not a timer of the source, whose last owner may be on another core.
  co_await home.sleep_for(std::chrono::milliseconds(delay_ms));
  if (const auto self = source.lock(); self != nullptr && self->refreshes_ == after_refreshes) self->start_refresh();
}

std::int64_t ticket_source::refresh_delay_ms() {
  const std::int64_t left_ms = current_->expires_at_ms - home_.wall_ms();
  const std::int64_t least_ms = settings_.relogin_interval_min_ms;
  if (failure_) return std::max(std::min(least_ms, left_ms / 2), backoff_ms_);
  const double jitter = settings_.renew_jitter * static_cast<double>(home_.random() % 1000) / 1000;
  // A ticket can't be renewed once it has expired.
  constexpr double share_max = 0.95;
  const auto share_ms = [&](double share) { return static_cast<std::int64_t>(static_cast<double>(left_ms) * share); };
  const std::int64_t delay_ms = share_ms(std::min(settings_.renew_window_factor + jitter, share_max));
  return std::max({delay_ms, least_ms < share_ms(share_max) ? least_ms : 0, kdc_backoff_min_ms});
}

}  // namespace moldau::security::kerberos
