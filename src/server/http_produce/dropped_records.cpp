#include "server/http_produce/dropped_records.hpp"

#include <algorithm>
#include <chrono>

namespace moldau::http_produce {
namespace {

constexpr std::size_t counted_topics_max = 1000;
constexpr auto drop_warning_interval = std::chrono::seconds(10);

}  // namespace

dropped_records::dropped_records(base::metrics& to) : metrics_(to) {
  drops_of("");
}

dropped_records::topic_drops& dropped_records::drops_of(const std::string& topic) {
  const bool has_series = topics_.size() <= counted_topics_max || topics_.contains(topic);
  topic_drops& out = topics_[has_series ? topic : ""];
  if (!out.count) {
    out.count = metrics_.make_counter("moldau_rest_dropped_records_total",
                                      "Records refused in requests that got the status 200", {{"topic", topic}});
  }
  return out;
}

void dropped_records::report(rt::world& world, const std::string& topic, std::span<const record> records) {
  const auto count = std::ranges::count_if(records, has_failed);
  topic_drops& drops = drops_of(topic);
  drops.count->add(static_cast<std::uint64_t>(count));
  if (world.now() < drops.next_warning) return;
  drops.next_warning = world.now() + drop_warning_interval;
  world.log().named("rest").warn("refused {} of the {} records of an HTTP request for the topic {} ({} so far): {}",
                                 count, records.size(), topic, drops.count->value(),
                                 std::ranges::find_if(records, has_failed)->failure->message);
}

}  // namespace moldau::http_produce
