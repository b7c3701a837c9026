#pragma once

#include <chrono>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/rt/task.hpp"
#include "moldau/core/result.hpp"
#include "server/coord/share/share_api.hpp"
#include "server/coord/share/share_state.hpp"

namespace moldau::broker {

class shard;
struct privilege;
struct request;

/// The tag of a partition in InitializeShareGroupState that holds a `coord::replace_rule`. Kafka ignores it.
inline constexpr std::uint32_t replace_rule_tag = 10'000;
/// The same for the leader epoch in which the start offset was chosen.
inline constexpr std::uint32_t initial_leader_epoch_tag = 10'001;

/// The partition of `__share_group_state` that holds a `coordinator_key`; nothing before that topic exists.
[[nodiscard]] std::optional<topic_id_partition> place_of_share_state(shard& at, std::string_view key);

/// A leader compares its copy of a partition's state with the coordinator's before it uses a copy that is older than
/// this. Resets and deletions wait as long before they respond, so no later fetch is served from the replaced state.
inline constexpr std::chrono::milliseconds share_state_lease{1000};

enum class share_route : bool { this_broker, any_broker };

/// Carries a request to its share coordinator, once.
/// Errors: the coordinator's, and those of a `broker_link`.
[[nodiscard]] rt::task<coord::share_state_result> ask_share_coordinator(shard& at,
                                                                        const coord::share_state_request& request,
                                                                        share_route route = share_route::any_broker);
/// The same for many requests at a time. With `any_broker`, each is retried for a few seconds.
[[nodiscard]] rt::task<std::vector<coord::share_state_result>> ask_share_coordinators(
    shard& at, std::span<const coord::share_state_request> requests, share_route route = share_route::any_broker);

/// Whether the same request may succeed later.
[[nodiscard]] bool is_share_coordinator_away(errc error);

/// The checks that come before a request about a share group's offsets.
/// Errors: `unsupported_version`, `group_authorization_failed`, `invalid_group_id`.
[[nodiscard]] result<void> check_share_group(shard& at, request& what, privilege needed, std::string_view group);

/// Does the work, and reports it to the group's coordinator. Errors: that coordinator's.
[[nodiscard]] rt::task<result<coord::topic_errors>> run_share_work(shard& at, coord::share_work work);
/// Deletes a group's state in these topics, or in all, and returns the outcome for each topic that had state.
[[nodiscard]] rt::task<result<coord::topic_errors>> delete_share_state(shard& at, std::string_view group,
                                                                       std::optional<std::set<topic_id>> topics);

}  // namespace moldau::broker
