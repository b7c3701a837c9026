#include "sql/views/runner/input_cuts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/query/view_status.hpp"

namespace moldau::views {
namespace {

/// At a start, an input may still be at one of these commits of another input.
constexpr std::int64_t earlier_cuts_max = 200;
/// Views that have read the same records commit at about the same time, and need no tick.
constexpr std::int64_t disagreement_max_ms = 30;
constexpr std::int64_t tick_interval_min_ms = 100;
constexpr std::int64_t tick_interval_max_ms = 1000;

}  // namespace

result<void> input_cuts::start(const positions& streamed) {
  std::set<std::string> topics;
  std::set<std::string> views;
  for (const input_topic& input : view_.inputs) {
    if (!has_topic(streamed, input.name)) continue;
    topics.insert(input.name);
    if (input.is_view) views.insert(input.name);
    if (is_captured(*input.layout)) captures_.add_topic(input.name);
  }
  needs_cuts_ = view_.plan.uses_clock || topics.size() > 1;
  positions from;
  for (const std::string& view : views) {
    const topic_partition status{sql::view_state_topic(view), sql::view_status_partition};
    const auto described = describe_topic(admin_, status.topic);
    // A dropped view's topic never changes again.
    if (described && (!*described || std::ssize((*described)->partitions) <= status.partition.value())) continue;
    names_.push_back(view);
    histories_.emplace_back();
    ++view_count_;
    if (!described && described.error().code == errc::topic_authorization_failed) return handle_refusal();
    MOLDAU_TRY(described);
    MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(admin_, status));
    from[status] = std::max(range.begin, range.end - earlier_cuts_max);
  }
  if (!from.empty()) MOLDAU_TRY(follower_.start(std::move(from)));
  MOLDAU_TRY_ASSIGN(auto captured, captures_.look_for_topic());
  for (received_cut& one : captured) add_capture(std::move(one));
  return {};
}

result<void> input_cuts::handle_refusal() {
  if (needs_cuts_) {
    return fail(errc::topic_authorization_failed,
                fmt::format("a query with now() or several inputs follows the commits of its input views, so it needs "
                            "the right to read their state topics, such as '{}'",
                            sql::view_state_topic(names_[view_count_ - 1])));
  }
  follower_ = cut_follower(options_.consumer, options_.stop);
  needs_ends_ = true;
  return {};
}

result<void> input_cuts::poll(std::chrono::milliseconds timeout) {
  auto polled = follower_.poll(timeout);
  if (!polled && polled.error().code == errc::topic_authorization_failed) return handle_refusal();
  MOLDAU_TRY_ASSIGN(auto received, std::move(polled));
  for (received_cut& one : received) {
    const auto name = std::ranges::find(names_, one.topic, sql::view_state_topic);
    if (name == names_.end() || !has_topic(one.cut.read, *name)) continue;
    if (one.cut.rows_begin > position_in(view_.begins, {*name, partition_id(0)}))
      return fail(input_replaced_code, fmt::format("the view '{}' has got another query, and all new rows", *name));
    add(static_cast<std::size_t>(name - names_.begin()), std::move(one.cut));
  }
  MOLDAU_TRY_ASSIGN(auto captured, captures_.poll(timeout));
  for (received_cut& one : captured) add_capture(std::move(one));
  const std::int64_t expired_ms = options_.wall_ms() - (compaction_lag_min_ms / 2);
  for (cut_history& history : histories_) {
    for (; history.size() > 1 && history[1].written_ms < expired_ms; history.pop_front()) is_expired_ = true;
  }
  return {};
}

void input_cuts::add_capture(received_cut one) {
  // The connector that has written last is the one that a topic has now.
  const auto is_shared = [&](const std::string& topic) {
    return one.cut.captured.contains(topic) && std::ranges::contains(view_.inputs, topic, &input_topic::name);
  };
  for (std::size_t i = names_.size(); i-- > view_count_;) {
    if (names_[i] != one.key && std::ranges::any_of(histories_[i].back().captured, is_shared)) remove(i);
  }
  const auto name = std::find(names_.begin() + static_cast<std::ptrdiff_t>(view_count_), names_.end(), one.key);
  const auto input = static_cast<std::size_t>(name - names_.begin());
  if (one.cut.read.empty()) {
    if (name != names_.end()) remove(input);
    return;
  }
  if (name == names_.end()) {
    names_.push_back(one.key);
    histories_.emplace_back();
  }
  open_since_ms_.erase(one.key);
  add(input, std::move(one.cut));
}

void input_cuts::remove(std::size_t input) {
  open_since_ms_.erase(names_[input]);
  names_.erase(names_.begin() + static_cast<std::ptrdiff_t>(input));
  histories_.erase(histories_.begin() + static_cast<std::ptrdiff_t>(input));
  has_changed_ = true;
}

void input_cuts::add(std::size_t input, cut one) {
  cut_history& history = histories_[input];
  // A topic that was free so far must not be read any further, or no cut would ever catch up with the view.
  has_changed_ |= std::ranges::any_of(view_.inputs, [&](const input_topic& topic) {
    return has_topic(one.read, topic.name) && (history.empty() || !has_topic(history.back().read, topic.name));
  });
  if (!history.empty() && history.back().read == one.read && history.back().clock_us == one.clock_us) {
    history.back().caught_up_ms = std::max(history.back().caught_up_ms, one.caught_up_ms);
  } else {
    history.push_back(std::move(one));
  }
}

result<void> input_cuts::check_ends(const positions& ends, std::int64_t time_ms) {
  // Only the view writes its topic, so the end for readers of committed records lies between two commits.
  if (needs_ends_) add(0, {.read = ends, .caught_up_ms = time_ms, .written_ms = time_ms});
  MOLDAU_TRY_ASSIGN(auto captured, captures_.look_for_topic());
  for (received_cut& one : captured) add_capture(std::move(one));
  for (std::size_t i = view_count_; i < names_.size(); ++i) {
    cut& last = histories_[i].back();
    if (is_ahead(ends, last.read)) {
      open_since_ms_.try_emplace(names_[i], time_ms);
    } else {
      // `note_caught_up` can't tell this while an input view's clock waits for it.
      last.caught_up_ms = std::max(last.caught_up_ms, time_ms);
    }
  }
  return {};
}

std::string input_cuts::describe_wait() const {
  for (const auto& [connector, since_ms] : open_since_ms_) {
    if (options_.wall_ms() - since_ms < silent_wait_max_ms) continue;
    return fmt::format(
        "the view waits until the connector '{0}' has finished a transaction or a snapshot. If that connector is gone "
        "for good, run: echo | moldau produce {1} --key '{0}' --null",
        connector, values::capture_commits_topic);
  }
  return {};
}

void input_cuts::note_caught_up(std::int64_t time_ms) {
  // A connector sends no heartbeats.
  for (std::size_t i = view_count_; i < histories_.size(); ++i) {
    for (cut& one : histories_[i]) one.caught_up_ms = std::max(one.caught_up_ms, time_ms);
  }
}

std::optional<cut> input_cuts::choose(const positions& read, std::int64_t clock_us, const cut* tick) {
  const auto chosen = match_cuts(histories_, tick);
  if (!chosen) return std::nullopt;
  cut out = merge_cuts(histories_, *chosen);
  if (is_ahead(read, out.read) || (out.clock_us != 0 && out.clock_us < clock_us)) return std::nullopt;
  for (std::size_t i = 0; i < histories_.size(); ++i)
    histories_[i].erase(histories_[i].begin(), histories_[i].begin() + static_cast<std::ptrdiff_t>((*chosen)[i]));
  is_expired_ = false;
  return out;
}

bool input_cuts::has_missed(const cut& tick) const {
  return std::ranges::any_of(histories_, [&](const cut_history& history) {
    if (history.empty()) return false;
    // The tick's positions don't exist if the input has caught up since without reaching them.
    const bool is_beyond =
        is_past(history.back(), tick) || history.back().caught_up_ms > tick.written_ms + tick_interval_max_ms;
    return is_beyond && std::ranges::none_of(history, [&](const cut& one) { return is_at(one, tick); });
  });
}

bool input_cuts::have_reached(const cut& tick) const {
  return std::ranges::all_of(histories_, [&](const cut_history& history) {
    return !is_ahead(tick.read, history.back().read) && history.back().caught_up_ms >= tick.caught_up_ms;
  });
}

bool input_cuts::request_tick_if_due(tick_log& ticks) {
  if (view_count_ == 0 || histories_.size() < 2 || std::ranges::any_of(histories_, &cut_history::empty)) return false;
  std::vector<std::size_t> lasts;
  for (const cut_history& history : histories_) lasts.push_back(history.size() - 1);
  cut newest = merge_cuts(histories_, lasts);
  if (const auto chosen = match_cuts(histories_, nullptr)) {
    // The clock of an idle input is a little ahead of the others' heartbeats, but that changes no row.
    const cut agreed = merge_cuts(histories_, *chosen);
    if (agreed.read == newest.read && newest.clock_us - agreed.clock_us <= 2 * tick_interval_max_ms * 1000) {
      disagreement_ms_.reset();
      return false;
    }
  }
  const std::int64_t now_ms = options_.steady_ms();
  if (!disagreement_ms_) disagreement_ms_ = now_ms;
  const bool is_answered = requested_ && !requested_->read.empty() && have_reached(*requested_);
  if (!is_answered && now_ms - requested_ms_ < tick_interval_max_ms) return false;
  if (now_ms - *disagreement_ms_ < disagreement_max_ms || now_ms - requested_ms_ < tick_interval_min_ms) return true;
  for (const cut_history& history : histories_)
    newest.caught_up_ms = std::max(newest.caught_up_ms, history.back().caught_up_ms);
  requested_ = ticks.request(newest);
  requested_ms_ = now_ms;
  return false;
}

}  // namespace moldau::views
