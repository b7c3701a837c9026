#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {

/// The copy keeps the original alive, since tables' nodes refer to it.
[[nodiscard]] std::shared_ptr<topology> copy_of(std::shared_ptr<const topology> original);

/// The topology with the stores, topics and formats that the application already has: **the stored layout wins.**
/// It only reads the cluster. `sources` has the numbers of partitions of the input topics.
///
/// - An application that has joined or merged its topics directly goes on without repartition topics for them.
/// - Stores and topics keep their numbered names.
/// - A sum that has sorted its input goes on doing so.
/// - A window without a grace period keeps one of 0, and Python's values keep their form.
///
/// Errors: `errc::invalid_argument` for a new window without a grace period; the brokers'.
[[nodiscard]] rt::task<result<std::shared_ptr<const topology>>> adopt_stored_layout(
    client::admin& admin, std::shared_ptr<const topology> of, std::string application_id,
    std::map<std::string, std::int32_t> sources);

}  // namespace moldau::streams
