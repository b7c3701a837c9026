#include "sql/views/runner/copied_topics.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "core/config/topic_origin.hpp"

namespace moldau::views {
namespace {

struct topic_copy {
  topic_id id;
  positions ends;
};

result<std::optional<topic_copy>> find_copy(client::admin& admin, const input_topic& of) {
  MOLDAU_TRY_ASSIGN(const auto topic, describe_topic(admin, of.name));
  if (!topic || topic->id == of.id) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(admin, of.name));
  const auto text = configs.find(std::string(config::origin_property));
  const auto origin = text == configs.end() ? std::nullopt : config::topic_origin::parse(text->second);
  if (!origin) return std::nullopt;
  const bool is_descendant = std::ranges::count(origin->ancestors, of.id) > 0;
  if (!is_descendant && std::ranges::count(origin->ancestors, of.original_id) == 0) return std::nullopt;
  if (origin->is_unfinished)
    return fail(errc::leader_not_available, "the topic '" + of.name + "' is still being restored");
  MOLDAU_TRY_ASSIGN(positions ends, list_offsets_at(admin, list_partitions(*topic), origin->copied_ms + 1));
  // Two copies share only the records that both have from the original.
  for (auto& [partition, end] : ends) {
    if (!is_descendant) end = std::min(end, position_in(of.original_ends, partition));
  }
  return topic_copy{topic->id, std::move(ends)};
}

}  // namespace

result<std::optional<positions>> find_copied_ends(client::admin& admin, const input_topic& input) {
  MOLDAU_TRY_ASSIGN(const auto copy, find_copy(admin, input));
  return copy ? std::optional(copy->ends) : std::nullopt;
}

result<bool> adopt_copied_topics(client::admin& admin, const std::string& view, stored_view& stored) {
  bool has_adopted = false;
  for (input_topic& input : stored.definition.inputs) {
    MOLDAU_TRY_ASSIGN(const auto copy, find_copy(admin, input));
    if (!copy || std::ranges::any_of(stored.progress.read, [&](const auto& read) {
          return read.first.topic == input.name && read.second > position_in(copy->ends, read.first);
        })) {
      continue;
    }
    if (input.original_id.is_zero()) {
      input.original_id = input.id;
      input.original_ends = copy->ends;
    }
    input.id = copy->id;
    has_adopted = true;
  }
  // The committer checks the result's end.
  MOLDAU_TRY_ASSIGN(const auto results, find_copy(admin, {.name = view, .id = stored.progress.result_topic}));
  if (results) {
    stored.progress.result_topic = results->id;
    // The copy of a compacted topic may begin at its first remaining record.
    MOLDAU_TRY_ASSIGN(const sql::offset_range range, list_range(admin, {view, partition_id(0)}));
    stored.progress.result_begin = range.begin;
    has_adopted = true;
  }
  if (!stored.previous) return has_adopted;
  stored_view previous = *stored.previous;
  MOLDAU_TRY_ASSIGN(const bool has_earlier_copy, adopt_copied_topics(admin, view, previous));
  has_adopted |= has_earlier_copy;
  stored.previous = std::make_shared<stored_view>(std::move(previous));
  return has_adopted;
}

}  // namespace moldau::views
