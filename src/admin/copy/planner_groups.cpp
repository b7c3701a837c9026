#include "admin/copy/planner_parts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/messages.hpp"
#include "core/base/assert.hpp"

namespace moldau::copy {
namespace {

/// Plans the offsets of one group.
class offset_planner {
 public:
  offset_planner(const plan_request& asked, const std::string& name)
      : asked_(asked),
        name_(name),
        source_(asked.source.groups.at(name)),
        present_(asked.destination.groups.at(name).offsets),
        out_{.is_share_group = source_.is_share_group} {}

  offset_changes run(std::vector<std::string>& reports) {
    for (const auto& [at, position] : source_.offsets) {
      if (asked_.destination.ranges.contains(at)) plan_partition(at, position);
    }
    out_.keeps_own = own_count_ > 0;
    if (asked_.how == mode::follow) {
      // A group that has failed over reads the whole topic here, also the partitions where it hasn't committed yet.
      for (offset_map* offsets : {&out_.commits, &out_.renewals, &out_.claims})
        std::erase_if(*offsets, [&](const auto& one) { return own_topics_.contains(one.first.topic); });
      if (out_.keeps_own)
        reports.push_back(fmt::format("the group '{}' is in use at the destination, and keeps its own offsets", name_));
    } else if (out_.keeps_own) {
      reports.push_back(fmt::format("the group '{}' keeps its own offsets in {} partition(s), which differ from {}'s",
                                    name_, own_count_, asked_.source_name));
    }
    const auto report = [&](std::string_view verb, const std::vector<std::string>& partitions, std::string_view why) {
      if (!partitions.empty())
        reports.push_back(fmt::format("the group '{}' {} {}{}", name_, verb, join_some(partitions), why));
    };
    report("is moved back in", moved_back_, ", where it may have skipped restored records");
    report("is moved forward in", moved_forward_, "");
    report("begins at the start of", at_start_, ", where it had no offset or a deleted one");
    report("begins at the end of", at_end_, ", because its offset lies beyond the copied records");
    return std::move(out_);
  }

 private:
  /// An offset outside the log would leave the choice to `auto.offset.reset`, which may skip records.
  [[nodiscard]] static client::committed_offset fit_into(const offset_range& range, client::committed_offset position) {
    MOLDAU_ASSERT(range.start <= range.end);
    if (!position.metadata.starts_with(resume_format))
      position.offset = std::clamp(position.offset, range.start, range.end);
    return position;
  }

  void plan_partition(const topic_partition& at, const client::committed_offset& original) {
    const offset_range& range = asked_.destination.ranges.at(at);
    client::committed_offset wanted = fit_into(range, original);
    const auto present = present_.find(at);
    const std::vector<offset>& written = find_or_empty(find_or_empty(asked_.before.offsets, name_), at);
    const bool is_copied = present != present_.end() && std::ranges::count(written, present->second.offset) > 0;
    if (present != present_.end() && present->second.offset == wanted.offset) {
      if (!is_copied) out_.claims[at] = wanted;
      if (is_copied && asked_.how == mode::follow && present->second.metadata != wanted.metadata) {
        out_.commits[at] = wanted;
      } else if (!source_.is_share_group && (is_copied || asked_.how != mode::follow)) {
        out_.renewals[at] = wanted;
      }
    } else if (present == present_.end() || may_replace(at, present->second.offset, is_copied, wanted)) {
      out_.commits[at] = wanted;
      // An offset that was only raised to the start stays the group's own.
      if (wanted == fit_into(range, original)) out_.claims[at] = wanted;
    } else {
      ++own_count_;
      own_topics_.insert(at.topic);
      return;
    }
    const bool is_at_start = original.offset == no_offset ? out_.commits.contains(at) && range.start < range.end
                                                          : original.offset < wanted.offset;
    if (is_at_start) at_start_.push_back(name_of(at));
    if (original.offset > wanted.offset && wanted.offset == range.end) at_end_.push_back(name_of(at));
  }

  /// It lowers `wanted` if the group would otherwise skip records.
  bool may_replace(const topic_partition& at, offset present, bool is_copied, client::committed_offset& wanted) {
    if (asked_.how == mode::follow) return is_copied;
    const offset_range& range = asked_.destination.ranges.at(at);
    if (present > wanted.offset && find_or_empty(asked_.before.pending_offsets, name_).contains(at)) {
      moved_back_.push_back(name_of(at));
      return true;
    }
    if (!is_copied && present >= range.start && present <= range.end) return false;
    if (!is_copied && present < range.start) wanted = {.offset = range.start};
    if (present < wanted.offset)
      moved_forward_.push_back(fmt::format("{} from {} to {}", name_of(at), present.value(), wanted.offset.value()));
    return true;
  }

  const plan_request& asked_;
  const std::string& name_;
  const group_offsets& source_;
  const offset_map& present_;
  offset_changes out_;
  std::size_t own_count_ = 0;
  std::set<std::string> own_topics_;
  std::vector<std::string> moved_back_;
  std::vector<std::string> moved_forward_;
  std::vector<std::string> at_start_;
  std::vector<std::string> at_end_;
};

group_setting_changes plan_settings_of_group(const plan_request& asked, const std::string& group, bool is_source_lost,
                                             std::vector<std::string>& reports) {
  const setting_values& wanted = find_or_empty(asked.source.group_settings, group);
  const setting_values& present = asked.destination.group_settings.at(group);
  const copied_settings& record = find_or_empty(asked.before.group_settings, group);
  // A group without offsets at a running source may have moved already.
  const bool replaces_own =
      asked.how == mode::load || (asked.how == mode::follow && asked.source.groups.contains(group));
  group_setting_changes out;
  for (const auto& [name, value] : wanted) {
    const bool is_equal = present.contains(name) && present.at(name) == value;
    const bool is_own = present.contains(name) && !is_equal && !replaces_own && !record.names.contains(name);
    if (is_own || find_or_empty(asked.before.reverse_group_settings, group).contains(name)) continue;
    out.claims.insert(name);
    if (!is_equal) out.changes.push_back({.name = name, .value = value});
  }
  for (const std::string& name : record.names) {
    // After a promotion, the record still tells a rejoin which settings have been removed here.
    if (present.contains(name) || record.is_handed_over) out.claims.insert(name);
  }
  for (const auto& [name, value] : present) {
    if (wanted.contains(name)) continue;
    const bool is_followed = record.names.contains(name) && !record.is_handed_over;
    if (is_followed && !is_source_lost) {
      out.changes.push_back({name, client::config_change::operation::remove});
    } else if (is_followed || asked.how == mode::load) {
      reports.push_back(
          fmt::format("{} of the group '{}' stays, although {} lacks it", name, group, asked.source_name));
    }
  }
  return out;
}

}  // namespace

result<void> plan_group_offsets(const plan_request& asked, plan& into) {
  MOLDAU_TRY_ASSIGN(const name_filter chosen, name_filter::of_groups(asked.filters));
  for (const auto& [name, group] : asked.destination.groups) {
    MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    if (is_chosen && asked.source.groups.contains(name))
      into.offsets[name] = offset_planner(asked, name).run(into.reports);
  }
  return {};
}

result<void> plan_group_settings(const plan_request& asked, plan& into) {
  MOLDAU_TRY_ASSIGN(const name_filter chosen, name_filter::of_groups(asked.filters));
  const bool is_source_lost = has_lost_state(asked);
  for (const auto& [name, settings] : asked.destination.group_settings) {
    MOLDAU_TRY_ASSIGN(const bool is_chosen, chosen.includes(name));
    if (is_chosen) into.group_settings[name] = plan_settings_of_group(asked, name, is_source_lost, into.reports);
  }
  return {};
}

}  // namespace moldau::copy
