#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "client/await_on.hpp"
#include "client/consumer/consumer_impl.hpp"
#include "client/consumer/listener_scope.hpp"
#include "client/interceptors.hpp"
#include "client/time.hpp"

/// What the application is told of its group. It hears it in the order in which it happened, one call after the other,
/// and only while it polls (or gives up its membership): it does nothing else then.
namespace moldau::client {

bool consumer::impl::is_heard(const rebalance_listener& by, group_news::kind what) {
  switch (what) {
    case group_news::kind::given:
      return by.on_assigned != nullptr;
    case group_news::kind::going:
      return by.before_revoked != nullptr;
    case group_news::kind::gone:
      return by.on_revoked != nullptr;
    case group_news::kind::lost:
      return by.on_lost != nullptr || by.on_revoked != nullptr;
  }
  return false;
}

/// Has the application told, without waiting for that.
void consumer::impl::note(group_news::kind what, std::vector<topic_partition> which) {
  const auto listener = current_group()->listener;
  if (!is_heard(*listener, what)) return;
  untold_.push_back({.what = what,
                     .which = std::move(which),
                     .listener = listener,
                     .heard = promise<void>(nullptr, when_abandoned::leave),
                     .assignment = what == group_news::kind::given ? rebalances_ : 0});
  tell_next();
}

/// From here on auto commit may name the partitions of that assignment.
void consumer::impl::on_assignment_told(std::uint64_t assignment, bool has_thrown) {
  if (assignment == 0) return;
  for (auto& [partition, state] : assigned_) {
    if (state.untold_assignment != assignment) continue;
    state.untold_assignment = 0;
    // The listener may not have come to its seek.
    if (has_thrown) state.first_poll = committer_.polls() + 1;
  }
}

/// Goes on once the application knows, or isn't waited for any more. One call at a time.
rt::task<void> consumer::impl::tell(group_news::kind what, std::vector<topic_partition> which) {
  const auto listener = current_group()->listener;
  if (!is_heard(*listener, what)) co_return;
  const promise<void> heard(nullptr, when_abandoned::leave);
  auto known = heard.get_async();
  awaited_ = heard;
  untold_.push_back({.what = what, .which = std::move(which), .listener = listener, .heard = heard});
  tell_next();
  if (attending_until_ && runtime_.world().now() >= *attending_until_) heard.set({});
  // The group doesn't wait for longer either.
  const auto timer = runtime_.world().post_at(after_ms(options_.max_poll_interval_ms), [heard] { heard.set({}); });
  static_cast<void>(co_await await_on(runtime_.world(), std::move(known)));
  awaited_.reset();
}

/// The application gives up its membership.
void consumer::impl::attend(rt::time_point until) {
  attending_until_ = until;
  patience_timer_ = runtime_.world().post_at(until, [weak = weak_from_this()] {
    if (const auto self = weak.lock(); self && self->awaited_) self->awaited_->set({});
  });
  tell_next();
}

/// The listener's part of it, with all that it needs: it runs wherever the application wants it.
std::move_only_function<void()> consumer::impl::call_for(group_news& news) const {
  const auto simple = [&](const rebalance_listener::told& whom) {
    return [whom, which = std::move(news.which)] { whom(which); };
  };
  switch (news.what) {
    case group_news::kind::given:
      return simple(news.listener->on_assigned);
    case group_news::kind::gone:
      return simple(news.listener->on_revoked);
    case group_news::kind::lost:
      return simple(news.listener->on_lost ? news.listener->on_lost : news.listener->on_revoked);
    case group_news::kind::going:
      break;
  }
  return [whom = news.listener->before_revoked, which = std::move(news.which), heard = news.heard,
          home = runtime_.way_home()] {
    whom(which).then([heard, home](const result<void>&) { home([heard] { heard.set({}); }); });
  };
}

void consumer::impl::tell_next() {
  if (poll_ == nullptr && !untold_.empty()) needs_poll_ = true;
  while (!telling_ && !untold_.empty() && (poll_ != nullptr || attending_until_)) {
    group_news next = std::move(untold_.front());
    untold_.pop_front();
    if (!is_heard(*next.listener, next.what)) {
      // There is another listener by now, or none.
      on_assignment_told(next.assignment, false);
      next.heard.set({});
      continue;
    }
    telling_ = std::make_shared<listener_call>(next);
    auto call = [call = call_for(next), made = telling_, home = runtime_.way_home(), weak = weak_from_this(),
                 owner = static_cast<const void*>(this), has_handlers = runtime_.handlers() != nullptr]() mutable {
      if (made->begun.exchange(true)) return;
      // Behind whatever it has asked for itself, such as a seek.
      const auto finish = [&](bool is_heard, std::optional<error> thrown) {
        home([weak, made, is_heard, thrown = std::move(thrown)] {
          const auto self = weak.lock();
          if (self && thrown) self->on_listener_exception(*thrown);
          if (self) self->on_assignment_told(made->assignment, thrown.has_value());
          if (is_heard) made->heard.set({});
          if (!self) return;
          self->telling_.reset();
          self->tell_next();
          self->news_.notify_all();
        });
      };
      try {
        const listener_scope scope(owner);
        call();
      } catch (...) {
        finish(true, has_handlers ? std::nullopt : std::optional(caught_exception("the rebalance listener")));
        if (has_handlers) throw;
        return;
      }
      finish(made->what != group_news::kind::going, std::nullopt);
    };
    if (runtime_.handlers() == nullptr) {
      const rt::time_point began = runtime_.world().now();
      call();
      return check_listener_time(began);
    }
    runtime_.handlers()->post(std::move(call));
  }
}

/// After a listener has run on the I/O thread.
void consumer::impl::check_listener_time(rt::time_point began) {
  const rt::duration time = runtime_.world().now() - began;
  if (time < wait_time(options_.session_timeout_ms / 2)) return;
  cluster_->log(log_severity::warn,
                fmt::format("the rebalance listener blocked the I/O thread, and so the heartbeats, for {} ms: set "
                            "client_options::handlers, or return the slow work from before_revoked",
                            std::chrono::duration_cast<std::chrono::milliseconds>(time).count()));
}

void consumer::impl::on_listener_exception(const error& thrown) {
  cluster_->log(log_severity::error, thrown.message);
  // Not by `fail_with`, whose error would wait behind prefetched records, or be dropped for an earlier one.
  std::optional<error>& kept = is_closing() ? close_failure_ : listener_failure_;
  if (!kept) kept = thrown;
}

/// Whether the listener has yet to learn of a lost membership. The consumer may have joined again meanwhile, so a
/// position may belong to a later assignment than the one that the application means.
bool consumer::impl::has_untold_loss() const {
  const auto is_loss = [](const auto& news) { return news.what == group_news::kind::lost; };
  return (telling_ && is_loss(*telling_)) || std::ranges::any_of(untold_, is_loss);
}

/// Nothing is called from here on. False while a call that had begun goes on.
bool consumer::impl::stop_telling() {
  if (is_subscribed()) *subscribed()->listener = {};
  for (const group_news& each : untold_) *each.listener = {};
  // Whoever waits until the application knows goes on.
  if (awaited_) awaited_->set({});
  if (telling_ && telling_->begun.exchange(true)) return false;
  telling_.reset();
  untold_.clear();
  return true;
}

}  // namespace moldau::client
