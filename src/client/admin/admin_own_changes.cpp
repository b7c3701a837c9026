#include <algorithm>
#include <cctype>
#include <charconv>
#include <optional>
#include <ranges>
#include <set>

#include "client/admin/admin_impl.hpp"
#include "client/time.hpp"
#include "core/values/backoff.hpp"

/// An admin sees its own changes. A broker forwards a change to the controller and may respond before it has the new
/// metadata itself. So a call ends only when the pinned broker, which serves the following reads, shows the change.
namespace moldau::client {

namespace {

/// Paces the checks. The limit is reached if another client has undone the change; the call succeeds all the same.
class visibility_timer {
 public:
  visibility_timer(cluster& of, call_token call)
      : of_(of),
        call_(std::move(call)),
        deadline_(later(of.world().now(), std::min(limit_ms, of.options().request_timeout_ms))) {}

  rt::task<bool> wait() {
    if (call_.is_cancelled() || of_.world().now() >= deadline_) co_return false;
    pause_ms_ = values::backoff_ms(pause_ms_, 1, pause_max_ms);
    co_return co_await of_.nap(wait_time(pause_ms_));
  }

 private:
  static constexpr std::int64_t limit_ms = 5'000;
  static constexpr std::int64_t pause_max_ms = 200;

  cluster& of_;
  call_token call_;
  rt::time_point deadline_;
  std::int64_t pause_ms_ = 3;
};

/// Brokers return parsed values: without blanks, booleans in lower case, numbers in their own form.
std::string normalized_value(std::string_view value) {
  std::string out;
  for (const char c : value) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isspace(byte) == 0) out.push_back(static_cast<char>(std::tolower(byte)));
  }
  double number = 0;
  const char* last = out.data() + out.size();
  const auto [end, code] = std::from_chars(out.data(), last, number);
  return code == std::errc() && end == last ? std::to_string(number) : out;
}

std::set<std::string> list_items(std::string_view value) {
  std::set<std::string> out;
  for (const auto item : std::views::split(value, ',')) out.insert(normalized_value(std::string_view(item)));
  return out;
}

bool shows_change(const config_resource& of, const std::vector<config_entry>& entries, const config_change& change) {
  const auto entry = std::ranges::find(entries, change.name, &config_entry::name);
  if (entry == entries.end())
    return of.type == resource_type::topic || !of.name.empty() || change.what == config_change::operation::remove;
  const config_source own = of.type == resource_type::topic ? config_source::topic
                            : of.name.empty()               ? config_source::cluster
                                                            : config_source::broker;
  if (change.what == config_change::operation::remove) return entry->source != own;
  const bool is_subtracted = change.what == config_change::operation::subtract;
  // A copied topic's origin is described as a read-only default.
  if (entry->is_read_only && entry->value == change.value) return true;
  if (entry->source != own && !is_subtracted) return false;
  if (!entry->value) return true;
  const std::set<std::string> shown = list_items(*entry->value);
  const std::set<std::string> given = list_items(change.value);
  if (change.what == config_change::operation::set) return shown == given;
  return std::ranges::all_of(given, [&](const std::string& item) { return shown.contains(item) != is_subtracted; });
}

}  // namespace

rt::task<void> admin::impl::await_topics(call_token call, expected_topics expected) {
  const auto is_visible = [this](const expected_topics::value_type& entry) {
    const auto& [name, wanted] = entry;
    const topic_view* known = cluster_->view().topic(name);
    if (known == nullptr || known->code == errc::unknown_topic_or_partition) return wanted.is_deleted;
    if (known->code != errc::none) return !is_retriable(known->code);
    const bool is_another = !wanted.id.is_zero() && !known->id.is_zero() && known->id != wanted.id;
    if (wanted.is_deleted) return is_another;
    return !is_another && std::cmp_greater_equal(known->partitions.size(), wanted.partitions);
  };
  visibility_timer timer(*cluster_, std::move(call));
  while (!expected.empty()) {
    std::set<std::string> names;
    for (const auto& [name, wanted] : expected) names.insert(name);
    const auto asked = co_await cluster_->refresh(names);
    if (asked) std::erase_if(expected, is_visible);
    // Later calls ask again instead of using a leader from before the change.
    for (const std::string& name : names) cluster_->view().drop(name);
    if (expected.empty() || (!asked && !may_retry(asked.error().code)) || !co_await timer.wait()) break;
  }
}

rt::task<result<outcomes<topic_partition>>> admin::impl::retry_for_new_partitions(call_token call,
                                                                                  offsets_change change) {
  const auto exists = [this](const topic_partition& at) {
    const topic_view* known = cluster_->view().topic(at.topic);
    return known != nullptr && std::cmp_less(at.partition.value(), known->partitions.size());
  };
  std::optional<visibility_timer> timer;
  while (true) {
    MOLDAU_CO_TRY_ASSIGN(outcomes<topic_partition> out, co_await change());
    std::vector<topic_partition> refused;
    std::set<std::string> names;
    for (const auto& [at, outcome] : out) {
      if (outcome || outcome.error().code != errc::unknown_topic_or_partition || at.partition.value() < 0) continue;
      refused.push_back(at);
      names.insert(at.topic);
    }
    if (refused.empty()) co_return out;
    const auto asked = co_await cluster_->refresh(names);
    const bool is_coordinator_behind = asked && std::ranges::any_of(refused, exists);
    for (const std::string& name : names) cluster_->view().drop(name);
    if (!timer) timer.emplace(*cluster_, call);
    if (!is_coordinator_behind || !co_await timer->wait()) co_return out;
  }
}

rt::task<void> admin::impl::await_configs(call_token call, config_changes expected) {
  std::erase_if(expected, [](const auto& entry) {
    return entry.first.type != resource_type::topic && entry.first.type != resource_type::broker;
  });
  visibility_timer timer(*cluster_, call);
  while (!expected.empty()) {
    std::vector<config_resource> resources;
    for (const auto& [resource, changes] : expected) resources.push_back(resource);
    const auto described = co_await describe_configs(call, std::move(resources), false);
    if (!described) break;
    std::erase_if(expected, [&](const auto& entry) {
      const auto found = described->find(entry.first);
      if (found == described->end()) return true;
      if (!found->second) return found->second.error().code != errc::unknown_topic_or_partition;
      return std::ranges::all_of(
          entry.second, [&](const config_change& change) { return shows_change(entry.first, *found->second, change); });
    });
    if (expected.empty() || !co_await timer.wait()) break;
  }
}

rt::task<void> admin::impl::await_acls(call_token call, std::vector<acl_binding> acls, bool are_present) {
  if (acls.empty()) co_return;
  acl_filter only;
  const std::string& principal = acls.front().principal;
  if (std::ranges::all_of(acls, [&](const acl_binding& one) { return one.principal == principal; })) {
    only.principal = principal;
  }
  visibility_timer timer(*cluster_, call);
  while (true) {
    const auto seen = co_await describe_acls(call, only);
    const auto is_shown = [&](const acl_binding& one) { return std::ranges::binary_search(*seen, one) == are_present; };
    if (!seen || std::ranges::all_of(acls, is_shown)) co_return;
    if (!co_await timer.wait()) co_return;
  }
}

rt::task<void> admin::impl::await_quotas(call_token call, std::map<quota_entity, quota_changes> expected) {
  if (expected.empty()) co_return;
  quota_filter only;
  if (expected.size() == 1) only.named = expected.begin()->first;
  visibility_timer timer(*cluster_, call);
  while (true) {
    auto seen = co_await describe_client_quotas(call, only);
    const auto is_shown = [&](const auto& changed) {
      const quota_values& values = (*seen)[changed.first];
      return std::ranges::all_of(changed.second, [&](const auto& one) {
        const auto found = values.find(one.first);
        return found == values.end() ? !one.second : one.second == found->second;
      });
    };
    if (!seen || std::ranges::all_of(expected, is_shown)) co_return;
    if (!co_await timer.wait()) co_return;
  }
}

}  // namespace moldau::client
