#include "sql/serve/earlier_writes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "sql/query/partition_reader.hpp"
#include "sql/query/view_status.hpp"
#include "sql/serve/follower.hpp"
#include "sql/views/runner/stored_view.hpp"

namespace moldau::serve {
namespace {

constexpr std::chrono::milliseconds progress_interval{15};

/// Whether the view's topic has the rows of the offsets in its progress.
bool has_published(const views::stored_view& view) {
  return view.progress.is_loaded && !view.progress.is_partial;
}

class write_waiter {
 public:
  write_waiter(const options& with, client::admin& admin, const std::stop_token& stop)
      : options_(with), context_(with.reading, stop), admin_(admin), stop_(stop) {}

  result<views::positions> settle(const std::string& topic, bool may_be_view) {
    if (const auto known = settled_.find(topic); known != settled_.end()) return known->second;
    std::optional<views::stored_view> view;
    if (may_be_view) {
      MOLDAU_TRY_ASSIGN(view, read_view(topic));
    }
    if (!view) return await_markers(topic);
    // Replaced views could name each other for a moment.
    settled_[topic] = {};
    views::positions inputs;
    for (const views::input_topic& input : view->definition.inputs) {
      MOLDAU_TRY_ASSIGN(views::positions ends, settle(input.name, input.is_view));
      inputs.merge(ends);
    }
    MOLDAU_TRY(await_progress(topic, *std::move(view), std::move(inputs)));
    return await_markers(topic);
  }

  /// The id of the topic whose ends were listed last.
  [[nodiscard]] const std::string& last_topic_id() const { return last_topic_id_; }

 private:
  /// An acknowledged record may lie behind another producer's open transaction, or its own commit's marker may be on
  /// its way.
  result<views::positions> await_markers(const std::string& topic) {
    MOLDAU_TRY_ASSIGN(const views::positions written, list_ends(topic, client::isolation::read_uncommitted));
    while (true) {
      MOLDAU_TRY_ASSIGN(const views::positions stable, list_ends(topic, client::isolation::read_committed));
      if (views::count_lag(stable, written) == 0) return settled_[topic] = stable;
      if (!pause_for(progress_interval, stop_)) return fail(errc::cancelled);
    }
  }

  result<std::optional<views::stored_view>> read_view(const std::string& name) {
    return views::read_stored_view(context_, admin_, name, client::isolation::read_committed);
  }

  result<views::positions> list_ends(const std::string& topic, client::isolation level) {
    MOLDAU_TRY_ASSIGN(const auto described, views::describe_topic(admin_, topic));
    if (!described) return fail(errc::unknown_topic_or_partition, fmt::format("there is no topic '{}'", topic));
    last_topic_id_ = described->id.to_string();
    return views::list_offsets(admin_, views::list_partitions(*described), client::offset_spec::latest(), level);
  }

  /// A view is in no hurry to commit offsets that hold only markers, so each end moves back to its last record.
  result<void> trim_markers(const views::positions& read, views::positions& ends) {
    for (auto& [partition, end] : ends) {
      const sql::offset_range unread{partition, views::position_in(read, partition), end};
      if (unread.size() == 0) continue;
      MOLDAU_TRY_ASSIGN(const offset last, sql::find_tail(context_, unread, 1));
      offset needed = unread.begin;
      MOLDAU_TRY(sql::for_each_record(context_, {partition, last, end}, [&](const record_view& record) -> result<void> {
        needed = record.offset + 1;
        return {};
      }));
      end = needed;
    }
    return {};
  }

  result<void> await_progress(const std::string& name, views::stored_view view, views::positions ends) {
    MOLDAU_TRY(trim_markers(view.progress.read, ends));
    for (int round = 1; !has_published(view) || views::count_lag(view.progress.read, ends) > 0; ++round) {
      if (round % 20 == 0) {
        MOLDAU_TRY_ASSIGN(const sql::view_status status, sql::read_view_status(context_, admin_, name));
        if (status.problem.starts_with("is paused") || status.problem.starts_with("has stopped")) {
          return fail(stopped_view_code,
                      fmt::format("the view '{}' hasn't read the earlier writes, because it {}", name,
                                  hide_cause(options_, status.problem.substr(0, status.problem.find('\n')))));
        }
      }
      if (!pause_for(progress_interval * std::min((round / 10) + 1, 10), stop_)) return fail(errc::cancelled);
      MOLDAU_TRY_ASSIGN(auto later, read_view(name));
      if (!later) return fail(stopped_view_code, fmt::format("the view '{}' was dropped", name));
      view = *std::move(later);
      std::erase_if(ends, [&](const auto& end) {
        return !std::ranges::contains(view.definition.inputs, end.first.topic, &views::input_topic::name);
      });
    }
    return {};
  }

  const options& options_;
  std::string last_topic_id_;
  sql::read_context context_;
  client::admin& admin_;
  const std::stop_token& stop_;
  std::map<std::string, views::positions> settled_;
};

}  // namespace

result<topic_ends> await_earlier_writes(const options& with, client::admin& admin, const std::string& topic,
                                        const std::stop_token& stop) {
  write_waiter waiter(with, admin, stop);
  MOLDAU_TRY_ASSIGN(views::positions ends, waiter.settle(topic, true));
  return topic_ends{waiter.last_topic_id(), std::move(ends)};
}

}  // namespace moldau::serve
