#pragma once

#include <map>
#include <string>
#include <utility>

#include "moldau/core/export.hpp"
#include "moldau/streams/application.hpp"
#include "moldau/streams/builder.hpp"

/// Settings and metrics for joins of a stream with a table.
namespace moldau::streams {

/// Makes each task read this topic up to its end before the task's other inputs, whatever the timestamps say. Later
/// updates go first too. With watermarks, a table that a stream is joined with is loaded first anyway, unless it has
/// versions or `timestamp_of`.
/// A backlog of the stream is still joined with the rows of its own time, which the table keeps in a second store.
///
///     orders.join(flow.table<std::string, product>("products"), add_name).to("named");
///     ms::load_first(flow, "products");
///
/// The application refuses to start unless the topic meets another input before any repartition topic.
MOLDAU_API void load_first(topology& in, std::string topic);
inline void load_first(builder& flow, std::string topic) {
  load_first(*flow.graph(), std::move(topic));
}

/// Short for `of.metrics().joins`.
[[nodiscard]] inline std::map<std::string, join_counts> join_metrics(const application& of) {
  return of.metrics().joins;
}

/// Short for `of.metrics().to_prometheus()`.
[[nodiscard]] inline std::string to_prometheus(const application& of) {
  return of.metrics().to_prometheus();
}

}  // namespace moldau::streams
