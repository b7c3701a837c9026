#include "streams/operators/cogroup_nodes.hpp"

#include <fmt/format.h>

#include <utility>

#include "core/base/assert.hpp"
#include "streams/operators/join_sides.hpp"
#include "streams/operators/key_agreement.hpp"
#include "streams/topology/time_flow.hpp"

namespace moldau::streams {
namespace {

/// Sends the inputs whose keys have changed through topics, and returns the streams that the aggregators follow.
std::vector<flow_position> gather_inputs(const std::vector<cogroup_input>& inputs, const std::string& store) {
  std::vector<flow_position> out;
  for (const cogroup_input& input : inputs) out.push_back(input.at);
  const serde_ptr common = common_key_serde(out);
  bool is_name_taken = false;
  for (std::size_t i = 0; i < out.size(); ++i) {
    if (!out[i].key_changed) continue;
    out[i] = gather_keys(out[i], std::exchange(is_name_taken, true) ? fmt::format("{}-{}", store, i) : store);
    partition_by(out[i], common);
  }
  return out;
}

}  // namespace

std::string name_cogroup_store(topology& in, const store_options& options) {
  return options.name.empty() ? in.next_name("COGROUPKSTREAM-AGGREGATE-STATE-STORE-") : options.name;
}

std::string add_cogroup_nodes(const std::vector<cogroup_input>& inputs, const std::string& store,
                              const store_options& options,
                              const std::function<processor_supplier(std::size_t input)>& supplier_of) {
  MOLDAU_ASSERT(!inputs.empty());
  topology& in = *inputs.front().at.in;
  const auto name_with = [&](std::string_view prefix, const std::string& suffix) {
    return name_step(in, prefix, options.step.empty() ? "" : options.step + suffix);
  };
  const std::vector<flow_position> parents = gather_inputs(inputs, store);
  std::vector<std::string> aggregators;
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    aggregators.push_back(name_with("COGROUPKSTREAM-AGGREGATE-", fmt::format("-cogroup-agg-{}", i)));
    in.add_processor(aggregators.back(), check_key_bytes(supplier_of(i), parents), {parents[i].node}, {store});
  }
  share_watermark(in.parts(), aggregators);
  std::string merge = name_with("COGROUPKSTREAM-MERGE-", "-cogroup-merge");
  in.add_processor(merge, detail::supply([](const untyped_record& record, context& here) { here.forward(record); }),
                   std::move(aggregators));
  // All inputs lead to this node.
  copartition(in, merge, merge);
  return merge;
}

}  // namespace moldau::streams
