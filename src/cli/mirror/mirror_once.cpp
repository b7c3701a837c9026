// A single run has no later round that would find the topics and records that an isolated broker hides.
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "backup/batch_client.hpp"
#include "cli/backup/real_timing.hpp"
#include "cli/io/io_clock.hpp"
#include "cli/mirror/mirror.hpp"
#include "config/mirror_marker.hpp"

namespace moldau::cli::mirroring {
namespace {

constexpr std::int64_t survey_pause_ms = 200;

/// The client never returns to an older leader, so the ends that it reads after this check are current too.
result<void> confirm_source_ends(const backup::topic_survey& survey, client::admin& source,
                                 const std::vector<copied_topic>& topics) {
  std::map<topic_partition, client::offset_spec> all;
  for (const copied_topic& topic : topics) {
    for (std::int32_t i = 0; std::cmp_less(i, topic.partitions); ++i)
      all[{topic.source, partition_id(i)}] = client::offset_spec::latest();
  }
  MOLDAU_TRY_ASSIGN(const auto ends, source.list_offsets(std::move(all)).get());
  return survey.confirm_ends(ends);
}

}  // namespace

result<std::vector<copied_topic>> selection::prepare_confirmed(side& source, side& destination) const {
  const backup::timing time = real_timing();
  backup::batch_client brokers(source.reader.client, time);
  const auto is_copied = [&](const std::string& name) -> result<bool> {
    if (name == config::mirror_state_topic || is_own_copy(name, source, destination)) return false;
    return includes(name);
  };
  const std::int64_t began_ns = io::steady_ns();
  while (true) {
    MOLDAU_TRY_ASSIGN(const backup::topic_survey survey, brokers.survey_topics());
    MOLDAU_TRY_ASSIGN(std::vector<copied_topic> topics, prepare(source, destination));
    std::vector<client::listed_topic> listed;
    for (const copied_topic& one : topics)
      listed.push_back({.name = one.source, .id = one.source_id, .partitions = one.partitions});
    auto confirmed = survey.require_all_brokers();
    if (confirmed) confirmed = survey.confirm_topics(listed, is_copied);
    if (confirmed) confirmed = confirm_source_ends(survey, source.admin, topics);
    if (confirmed) return topics;
    const bool has_timed_out = (io::steady_ns() - began_ns) / 1'000'000 >= source.reader.client.api_timeout_ms;
    const bool may_pass = !survey.silent.empty() || confirmed.error().code == errc::unknown_topic_or_partition;
    if (!may_pass || has_timed_out) return std::unexpected(std::move(confirmed).error());
    time.sleep_ms(survey_pause_ms);
  }
}

}  // namespace moldau::cli::mirroring
