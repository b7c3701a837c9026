#include "connect/sink_inspector.hpp"
#include "connect/tasks/status.hpp"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

namespace moldau::connect {

sink_inspector::sink_inspector(options with) : options_(std::move(with)) {
  host_ = {.self = this,
           .log = [](void*, std::int32_t, abi::text) {},
           .is_stopping = [](void*) { return 0; },
           .wait = [](void*, std::int64_t) { return 0; },
           .request_reconfiguration = [](void*) {},
           .fail = [](void*, std::int32_t, abi::text) {},
           .stored_offset = [](void* self,
                               const abi::value* query) { return of(self).respond(value::borrowed(*query)).share(); },
           .pause = [](void*, abi::text, std::int32_t) {},
           .resume = [](void*, abi::text, std::int32_t) {},
           .seek =
               [](void* self, const abi::partition_offset* to) {
                 // A reset leaves the position 0, which skips nothing.
                 if (to->offset <= 0) return;
                 std::int64_t& next =
                     of(self).positions_[{std::string(detail::view(to->topic)), partition_id(to->partition)}];
                 next = std::max(next, to->offset);
               },
           .retry_after = [](void*, std::int64_t) {},
           .request_commit = [](void*) {},
           .report =
               [](void* self, const abi::record*, std::int32_t code, abi::text message) {
                 return detail::guarded([&] {
                   return of(self).options_.refuse({static_cast<errc>(code), std::string(detail::view(message))});
                 });
               },
           .is_preview = [](void*) { return 1; }};
}

bool sink_inspector::supports(const plugin& type, const properties& config) {
  return type.declare_sink(config).value_or(sink_declaration()).allows_preview;
}

result<std::map<topic_partition, std::int64_t>> sink_inspector::read_positions(const plugin& type,
                                                                               const properties& config) {
  if (!supports(type, config)) return positions_;
  const auto connector = type.make_connector();
  if (!connector) return fatal("the plug-in couldn't make a connector");
  const result<void> started = connector->start(config, host_);
  connector->stop();
  MOLDAU_TRY(started);
  return positions_;
}

value sink_inspector::respond(const value& query) {
  const std::string_view name = query["query"].text();
  if (name == "dry_run") offers_dry_run_ = true;
  if (name == "show" && options_.show) options_.show(std::string(query["line"].text()));
  if (const std::string_view text = query[warning_query].text(); !text.empty() && options_.warn) {
    options_.warn(query["subject"].text(), text);
  }
  if (name != "partitions") return {};
  std::vector<value> out;
  for (const topic_partition& one : options_.partitions) {
    out.push_back(value::map({{"topic", one.topic}, {"partition", one.partition.value()}}));
  }
  return value::array(out);
}

}  // namespace moldau::connect
