#pragma once

#include <memory>
#include <stop_token>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "moldau/streams/application.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {

/// Looks at the topics that a topology reads, works out the plan, and makes the topics that the application needs for
/// itself. Warns of output topics that don't exist. `reading` is for changelogs, and `partitioner` is the
/// application's.
/// Errors: as `application::start`.
[[nodiscard]] rt::task<result<application_plan>> prepare_topics(client::admin& admin,
                                                                std::shared_ptr<const topology> of,
                                                                const application_options& options,
                                                                const client::consumer_options& reading,
                                                                client::partitioner partitioner);

/// Whether the application can go on after partitions or topics were added to its input. Errors:
/// `errc::invalid_partitions` if it can't; the brokers'.
[[nodiscard]] rt::task<result<void>> check_topics(client::admin& admin, const application_plan& running,
                                                  std::stop_token stop);

}  // namespace moldau::streams
