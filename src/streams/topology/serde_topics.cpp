#include "streams/topology/serde_topics.hpp"

#include <fmt/format.h>

#include <map>
#include <string>
#include <utility>

namespace moldau::streams {

void note_named_serdes(const flow_position& at, bool is_source) {
  for (const bool is_key : {true, false}) {
    const serde_ptr& serde = is_key ? at.key : at.value;
    if (as_context_serde(serde) == nullptr) continue;
    at.in->parts().named_serdes.push_back({.node = at.node, .serde = serde, .is_key = is_key, .is_source = is_source});
  }
}

void bind_serdes(const topology_parts& parts, std::string_view application_id) {
  std::map<const detail::context_serde*, detail::serde_binding> bindings;
  const auto add = [&](const serde_ptr& serde, bool is_key, const std::string& name, bool is_source = false) {
    if (as_context_serde(serde) == nullptr) return;
    const detail::serde_binding first{.store_topic = fmt::format("{}-{}", application_id, name), .is_key = is_key};
    bindings.try_emplace(as_context_serde(serde), first).first->second.is_source_serde |= is_source;
  };
  for (const auto& [store, contents] : parts.contents) {
    add(contents.keys, true, store + "-changelog");
    add(contents.values, false, store + "-changelog");
  }
  // The buffers of joins and suppressions have formats of their own. They are named after the records' origin.
  std::vector<std::string> inputs;
  for (const std::string& name : parts.order) {
    const node_spec& node = parts.at(name);
    const std::vector<std::string>& topics = node.source.topics;
    const std::string& origin = !topics.empty() ? topics.front() : node.sink.topic.empty() ? name : node.sink.topic;
    const bool is_input = node.kind == node_kind::source && !parts.is_internal(origin);
    if (is_input) inputs.insert(inputs.end(), topics.begin(), topics.end());
    add(is_input ? node.source.key : node.sink.key, true, origin + "-store", is_input);
    add(is_input ? node.source.value : node.sink.value, false, origin + "-store", is_input);
  }
  for (const named_serde& each : parts.named_serdes) add(each.serde, each.is_key, each.node + "-store", each.is_source);
  for (auto& [serde, binding] : bindings) {
    binding.input_topics = inputs;
    serde->bind(std::move(binding));
  }
}

}  // namespace moldau::streams
