#pragma once

#include <set>
#include <string>

#include "mirror/site.hpp"
#include "mirror/topics.hpp"

/// A broker that is cut off from its cluster still responds, with old topics, leaders and end offsets. These functions
/// request the metadata from every broker, and fail if one doesn't respond.
namespace moldau::mirror {

/// Directs the site's requests for these topics to the leaders with the highest epochs. Also after a failure, the other
/// brokers' responses count.
[[nodiscard]] rt::task<result<void>> find_newest_leaders(site& at, std::set<std::string> topics);

/// Fails if a broker has a chosen topic or a partition that `known` lacks.
[[nodiscard]] rt::task<result<void>> confirm_topics(site& at, const topic_filter& chosen, const topic_table& known);

/// `describe_topics`, repeated until `confirm_topics` accepts its result or the client's timeout has passed.
[[nodiscard]] rt::task<result<topic_table>> describe_confirmed_topics(site& at, const topic_filter& chosen);

}  // namespace moldau::mirror
