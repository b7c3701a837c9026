#include "sql/query/view_status.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>

#include "moldau/connect/config.hpp"
#include "sql/query/partition_reader.hpp"
#include "sql/records/view_header.hpp"

namespace moldau::sql {
namespace {

/// Completes "the view ...". Empty if it keeps up with its inputs, or is still loading.
std::string describe_problem(const view_status& of, const read_options& with) {
  // The other lines have the remedies, which are for the view's owner.
  if (!of.problem.empty()) return of.problem.substr(0, of.problem.find('\n'));
  if (of.is_loading || of.current_ms == 0 || !with.wall_ms || with.wall_ms() - of.current_ms <= view_delay_max_ms)
    return {};
  return fmt::format("is stalled, is too slow or has no worker; it last caught up at {:%F %T} UTC",
                     fmt::gmtime(std::time_t{of.current_ms / 1000}));
}

void read_status_record(const record_view& record, view_status& to) {
  to.problem = as_text(record.value.value_or(bytes_view()));
  for (const header_view& header : record.headers) {
    if (header.key == view_commit_header && header.value) to.commit = as_text(*header.value);
    if (header.key != view_current_header || !header.value) continue;
    to.current_ms = connect::detail::parse<std::int64_t>(as_text(*header.value)).value_or(0);
  }
}

}  // namespace

result<view_status> read_view_status(read_context& context, client::admin& admin, const std::string& view) {
  const std::string topic = view_state_topic(view);
  MOLDAU_TRY_ASSIGN(const auto described, context.wait(admin.describe_topics({topic})));
  view_status out;
  if (!described.at(topic) || std::ssize(described.at(topic)->partitions) <= view_status_partition.value()) return out;
  const std::vector<topic_partition> partitions = {{topic, view_definition_partition}, {topic, view_status_partition}};
  MOLDAU_TRY_ASSIGN(const auto ends, context.ask([&](client::consumer& one) { return one.end_offsets(partitions); }));
  for (const topic_partition& partition : partitions) {
    offset_range range{partition, offset(0), ends.at(partition)};
    MOLDAU_TRY_ASSIGN(range.begin, find_tail(context, range, 1));
    MOLDAU_TRY(for_each_record(context, range, [&](const record_view& record) -> result<void> {
      if (partition.partition == view_status_partition) {
        read_status_record(record, out);
        return {};
      }
      out = {.header = std::string(records::find_view_header(record.headers).value_or(""))};
      for (const header_view& header : record.headers) {
        out.is_loading |= header.key == view_loading_header;
        if (header.key == view_input_header && header.value) out.input_views.emplace_back(as_text(*header.value));
      }
      return {};
    }));
  }
  return out;
}

std::string describe_stopped_input(read_context& context, client::admin& admin, std::span<const std::string> views) {
  std::vector<std::string> names(views.begin(), views.end());
  // A view is often delayed only because one below it has stopped, so the search goes on.
  std::string delay;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const view_status status = read_view_status(context, admin, names[i]).value_or(view_status());
    if (const std::string problem = describe_problem(status, context.options()); !problem.empty()) {
      delay = fmt::format("it depends on the view '{}', which {}", names[i], problem);
      if (!status.problem.empty()) break;
    }
    for (const std::string& input : status.input_views) {
      if (std::ranges::count(names, input) == 0) names.push_back(input);
    }
  }
  return delay;
}

void warn_of_stale_view(read_context& context, client::admin& admin, const std::string& topic) {
  // The right to read the view is enough for a query.
  const view_status status = read_view_status(context, admin, topic).value_or(view_status());
  const std::string problem = describe_problem(status, context.options());
  std::string cause = status.problem.empty() ? describe_stopped_input(context, admin, status.input_views) : "";
  if (cause.empty() && !problem.empty()) cause = "it " + problem;
  if (cause.empty() && status.is_loading) cause = "it is still reading the records that existed at its creation";
  if (!cause.empty()) context.warn_once(fmt::format("the view '{}' isn't up to date, because {}", topic, cause));
}

}  // namespace moldau::sql
