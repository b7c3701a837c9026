#include "streams/runtime/time/operator_watermarks.hpp"

#include <utility>

#include "streams/state/saturated.hpp"

namespace moldau::streams {

void node_watermark::hold_followers(const std::optional<std::int64_t>& hold, bool includes_linear) {
  for (node_watermark* next : followers) {
    if (std::ranges::count(next->holds, &hold) > 0) continue;
    if (includes_linear || !next->is_linear) next->holds.push_back(&hold);
    next->hold_followers(hold, includes_linear);
  }
}

operator_watermarks::operator_watermarks(const topology_parts& parts, const subtopology& nodes) : parts_(parts) {
  const bool limits_stores = !nodes.is_global && (parts.watermark_idle_ms || !parts.batch_stores.empty());
  for (const std::string& name : nodes.nodes) {
    const node_watermark& node = add(parts.at(name));
    if (!limits_stores) continue;
    for (const std::string& store : node.spec->stores) stores_[store].nodes.push_back(&node);
  }
}

node_watermark& operator_watermarks::add(const node_spec& spec) {
  const auto [entry, is_new] = nodes_.try_emplace(spec.name, node_watermark{.spec = &spec});
  node_watermark& node = entry->second;
  if (!is_new) return node;
  const auto follow = [&](const std::string& name) {
    node_watermark& earlier = add(parts_.at(name));
    earlier.followers.push_back(&node);
    return &earlier;
  };
  for (const std::string& parent : spec.parents) node.inputs.push_back(follow(parent));
  for (const std::string& peer : spec.time_peers) {
    for (const std::string& parent : parts_.at(peer).parents) node.inputs.push_back(follow(parent));
  }
  if (spec.has_join_buffer) node.table = follow(spec.joined_table);
  if (spec.kind == node_kind::source) {
    const std::vector<std::string>& topics = spec.source.topics;
    node.is_linear = topics.size() == 1 && !(parts_.watermark_idle_ms && parts_.is_internal(topics.front()));
  } else {
    node.is_linear = node.inputs.size() == 1 && node.inputs.front()->is_linear && node.table == nullptr;
  }
  order_.push_back(&node);
  return node;
}

const std::int64_t* operator_watermarks::limit_of_store(std::string_view store) const {
  const auto found = stores_.find(store);
  return found == stores_.end() ? nullptr : &found->second.limit_ms;
}

std::int64_t operator_watermarks::lowest_store_limit_ms() const {
  std::int64_t lowest_ms = watermark::unlimited_ms;
  for (const auto& [name, store] : stores_) lowest_ms = std::min(lowest_ms, store.limit_ms);
  return lowest_ms;
}

/// A processor may keep records or give them other timestamps, so only its own records tell how far it has come.
watermark operator_watermarks::behind_processor(node_watermark& node, std::int64_t now_ms,
                                                std::int64_t idle_before_ms) const {
  if (std::exchange(node.has_forwarded, false)) node.active_at_ms = now_ms;
  const bool is_active = node.active_at_ms > idle_before_ms;
  watermark out = is_active && node.is_linear ? watermark() : node.in;
  out.reached_ms = node.forwarded_ms;
  if (is_active) {
    out.hold_at(node.forwarded_ms);
    if (node.keeps_times) out.live_limit_ms = node.in.live_limit_ms;
  } else if (parts_.wall_clock_delay_ms) {
    const std::int64_t closed_ms = add_saturated(now_ms, -*parts_.wall_clock_delay_ms);
    out.reached_ms = std::max(out.reached_ms, std::min(node.in.time_ms(), closed_ms));
  }
  // The wall clock makes a timer due even while the input stays idle.
  if (node.next_timer_ms <= node.in.time_ms() || parts_.wall_clock_delay_ms) out.hold_at(node.next_timer_ms);
  return out;
}

bool operator_watermarks::update(std::int64_t now_ms, std::int64_t idle_before_ms) {
  bool has_changed = false;
  for (node_watermark* node : order_) {
    if (node->spec->kind != node_kind::source) node->in = {};
    for (const node_watermark* input : node->inputs) node->in.add_input(input->out);
    if (node->table != nullptr) {
      watermark table = node->table->out;
      table.reached_ms = -1;
      node->in.add_input(table);
    }
    node->input_limit_ms = node->is_linear ? watermark::unlimited_ms : node->in.effective_limit_ms();
    const bool sets_times = node->spec->is_user_processor && parts_.watermark_idle_ms;
    watermark out = sets_times ? behind_processor(*node, now_ms, idle_before_ms) : node->in;
    out.delay_by(node->spec->result_delay_ms);
    has_changed |= std::exchange(node->out, out) != out;
  }
  update_stores();
  return has_changed;
}

void operator_watermarks::update_timer_clocks(std::int64_t now_ms, bool is_sample) {
  for (node_watermark* node : order_) {
    std::int64_t& clock_ms = node->timer_clock_ms;
    if (node->spec->kind != node_kind::source) clock_ms = now_ms;
    for (const node_watermark* input : node->inputs) clock_ms = std::min(clock_ms, input->timer_clock_ms);
    if (!node->delay) continue;
    // Records that only new input can release must not stop the timers for good.
    const bool is_stuck = node->in.is_idle && !node->is_batch && !parts_.wall_clock_delay_ms;
    const std::int64_t first_ms = is_stuck ? INT64_MAX : node->own_hold->value_or(INT64_MAX);
    const std::int64_t last_ms = std::max(node->in.reached_ms, node->own_hold->value_or(-1));
    clock_ms = node->delay->follow(clock_ms, first_ms, std::min(last_ms, now_ms), is_sample);
  }
}

std::int64_t operator_watermarks::timer_clock_ms(std::string_view node) const {
  std::int64_t clock_ms = of(node).timer_clock_ms;
  for (const std::string& name : of(node).spec->stores) {
    const auto store = stores_.find(name);
    if (store == stores_.end()) continue;
    for (const node_watermark* user : store->second.nodes) clock_ms = std::min(clock_ms, user->timer_clock_ms);
  }
  return clock_ms;
}

void operator_watermarks::update_stores() {
  for (auto& [name, store] : stores_) {
    store.limit_ms = watermark::unlimited_ms;
    for (const node_watermark* node : store.nodes) {
      store.limit_ms = std::min(store.limit_ms, node->limit_ms());
      if (node->buffered_from_ms != nullptr)
        store.limit_ms = std::min(store.limit_ms, node->buffered_from_ms->value_or(store.limit_ms));
      // The writes of one node must not expire the rows that another still needs.
      if (store.nodes.size() > 1) store.limit_ms = std::min(store.limit_ms, node->in.effective_limit_ms());
    }
  }
}

}  // namespace moldau::streams
