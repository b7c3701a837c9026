#include "streams/operators/key_agreement.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "streams/operators/operator_time.hpp"
#include "streams/operators/windowed_tables.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

struct keyed_topic {
  std::string name;
  serde_ptr key;
};

bool have_same_value_type(const serde_ptr& one, const serde_ptr& other) {
  return one && other && one->value_type() != nullptr && other->value_type() != nullptr &&
         *one->value_type() == *other->value_type();
}

/// The topics that the records of these nodes come from, if their keys have the type of `key`. Behind windows, the
/// record's key within the windowed one has chosen the partition.
std::vector<keyed_topic> keyed_topics_of(const topology_parts& parts, std::vector<std::string> next,
                                         const serde_ptr& key) {
  std::vector<keyed_topic> out;
  std::set<std::string> seen;
  while (!next.empty()) {
    const auto found = parts.nodes.find(next.back());
    next.pop_back();
    if (found == parts.nodes.end() || !seen.insert(found->first).second) continue;
    const node_spec& node = found->second;
    if (node.windows && have_same_value_type(node.windows->result_key, key)) {
      for (const keyed_topic& topic : keyed_topics_of(parts, node.parents, node.windows->record_key)) {
        out.push_back({.name = topic.name, .key = make_inner_key_writer(parts, *node.windows, topic.key)});
      }
      continue;
    }
    next.insert(next.end(), node.parents.rbegin(), node.parents.rend());
    if (node.kind != node_kind::source || !have_same_value_type(node.partitioning_serde(), key)) continue;
    out.push_back({.name = node.source.topics.empty() ? node.source.pattern : node.source.topics.front(),
                   .key = node.partitioning_serde()});
  }
  return out;
}

std::vector<keyed_topic> keyed_topics_of(const flow_position& from) {
  return keyed_topics_of(from.in->parts(), {from.node}, from.key);
}

class key_bytes_check final : public processor {
 public:
  key_bytes_check(std::unique_ptr<processor> next, std::vector<keyed_topic> topics)
      : next_(std::move(next)), topics_(std::move(topics)) {}

  void init() override {
    is_needed_ = as_operator_context(here()).has_sibling_tasks();
    next_->attach(here());
    next_->init();
  }

  void process(const untyped_record& in) override {
    const keyed_topic* const other = is_needed_ && in.key != nullptr ? find_disagreement(in.key) : nullptr;
    if (other == nullptr) return next_->process(in);
    here().fail({errc::invalid_argument,
                 fmt::format("the key serdes of {} and {} write different bytes for one key, so joined records would "
                             "lie in different partitions: repartition one side with the other's key serde",
                             topics_.front().name, other->name)});
  }

 private:
  /// A serde that refuses the key has no partner for it in its topic.
  static bool write_key(const keyed_topic& topic, const void* key, std::vector<std::byte>& into) {
    into.clear();
    try {
      return topic.key->write(key, into).has_value();
    } catch (...) {
      return false;
    }
  }

  const keyed_topic* find_disagreement(const void* key) {
    if (!write_key(topics_.front(), key, first_)) return nullptr;
    const auto found = std::ranges::find_if(topics_.begin() + 1, topics_.end(), [&](const keyed_topic& each) {
      return write_key(each, key, other_) && other_ != first_;
    });
    return found == topics_.end() ? nullptr : &*found;
  }

  std::unique_ptr<processor> next_;
  std::vector<keyed_topic> topics_;
  bool is_needed_ = false;
  std::vector<std::byte> first_;
  std::vector<std::byte> other_;
};

}  // namespace

serde_ptr common_key_serde(const std::vector<flow_position>& inputs) {
  const auto fixed = std::ranges::find(inputs, false, &flow_position::key_changed);
  if (fixed == inputs.end()) return inputs.front().key;
  const std::vector<keyed_topic> topics = keyed_topics_of(*fixed);
  return topics.empty() ? nullptr : topics.front().key;
}

void partition_by(const flow_position& gathered, const serde_ptr& common) {
  topology_parts& parts = gathered.in->parts();
  const auto source = parts.nodes.find(gathered.node);
  if (source == parts.nodes.end() || !have_same_value_type(gathered.key, common)) return;
  if (gathered.key->writes_like(*common)) return;
  source->second.partitioned_by = common;
  for (auto& [name, node] : parts.nodes) {
    if (node.sink.topic == source->second.source.topics.front()) node.partitioned_by = common;
  }
}

processor_supplier check_key_bytes(processor_supplier make, const std::vector<flow_position>& inputs) {
  std::vector<keyed_topic> topics;
  for (const flow_position& input : inputs) {
    for (keyed_topic& topic : keyed_topics_of(input)) {
      const auto agrees = [&](const keyed_topic& each) { return each.key->writes_like(*topic.key); };
      if (std::ranges::none_of(topics, agrees)) topics.push_back(std::move(topic));
    }
  }
  // Sinks partition windowed keys by the record's key, so a user's topic may well agree with a windowed table.
  if (std::ranges::any_of(topics, is_inner_key_writer, &keyed_topic::key)) {
    std::erase_if(topics, [&](const keyed_topic& each) {
      return !is_inner_key_writer(each.key) && !inputs.front().in->parts().is_internal(each.name);
    });
  }
  if (topics.size() < 2) return make;
  return [make = std::move(make), topics] { return std::make_unique<key_bytes_check>(make(), topics); };
}

}  // namespace moldau::streams
