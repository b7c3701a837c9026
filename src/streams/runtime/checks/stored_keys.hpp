#pragma once

#include "core/rt/task.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/consumer.hpp"
#include "streams/topology/plan.hpp"

namespace moldau::streams {

/// For an application with canonical keys whose commits don't tell the form of its stored keys, because a tool has set
/// them or they have expired. Compares the keys of each changelog with the form that the program writes.
/// Errors: `errc::invalid_argument` if one differs; the brokers'.
[[nodiscard]] rt::task<result<void>> check_stored_keys(client::admin& admin, client::consumer_options reading,
                                                       const application_plan& plan);

}  // namespace moldau::streams
