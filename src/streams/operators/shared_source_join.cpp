#include "streams/operators/shared_source_join.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "streams/operators/kept_record.hpp"
#include "streams/operators/skipped_rows.hpp"
#include "streams/topology/topology_parts.hpp"

namespace moldau::streams {
namespace {

void add_lineage(const topology_parts& parts, const std::string& node, std::set<const node_spec*>& to) {
  const auto found = parts.nodes.find(node);
  if (found == parts.nodes.end() || !to.insert(&found->second).second) return;
  for (const std::string& parent : found->second.parents) add_lineage(parts, parent, to);
}

/// The value that a side forwards to the merger.
struct side_update {
  /// 0 for the left side, 1 for the right.
  std::size_t side;
  const untyped_record& update;
  row_reader& other_rows;
};

class shared_source_side final : public processor {
 public:
  shared_source_side(std::shared_ptr<table_rows> others, std::size_t side) : others_(std::move(others)), side_(side) {}

  void init() override { reader_ = others_->read_from(here()); }

  void process(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    if (!in.is_latest) return here().drop(out_of_order_update);
    const side_update message{.side = side_, .update = in, .other_rows = *reader_};
    forward({.key = in.key, .value = &message, .timestamp_ms = in.timestamp_ms});
  }

 private:
  std::shared_ptr<table_rows> others_;
  std::size_t side_;
  std::unique_ptr<row_reader> reader_;
};

class shared_source_merger final : public processor {
 public:
  shared_source_merger(std::shared_ptr<const table_join> join, serde_ptr key, table_state state,
                       std::unique_ptr<processor> next)
      : join_(std::move(join)),
        keys_(std::move(key)),
        state_(std::move(state)),
        next_(std::move(next)),
        new_(join_->how.make_room()),
        old_(join_->how.make_room()) {}

  void init() override {
    node_ = &as_operator_context(here());
    next_->attach(here());
    next_->init();
  }

  void process(const untyped_record& in) override {
    const auto& [side, update, other_rows] = *static_cast<const side_update*>(in.value);
    readers_[1 - side] = &other_rows;
    pending_row& row = row_of(in.key);
    side_rows& rows = row.sides[side];
    if (!rows.after) {
      rows = {.before = make_value(side), .after = make_value(side)};
      rows.before->assign(update.old_value);
    }
    rows.after->assign(update.value);
    row.timestamp_ms = std::max(row.timestamp_ms, update.timestamp_ms);
    row.headers.emplace(client::outgoing_record{.topic = {}, .headers = update.headers});
  }

 private:
  /// Both are null for a side that hasn't changed.
  struct side_rows {
    std::unique_ptr<any_value> before = {};
    std::unique_ptr<any_value> after = {};
  };
  struct pending_row {
    std::unique_ptr<any_value> key;
    std::array<side_rows, 2> sides = {};
    std::int64_t timestamp_ms = -1;
    std::optional<kept_record> headers = {};
  };

  [[nodiscard]] std::unique_ptr<any_value> make_value(std::size_t side) const {
    return (side == 0 ? join_->left : join_->right)->make_value();
  }

  pending_row& row_of(const void* key) {
    const auto [found, is_new] = positions_.try_emplace(std::string(as_text(*keys_.write(key))), pending_.size());
    if (!is_new) return pending_[found->second];
    if (pending_.empty()) node_->call_after_record([this] { forward_pending(); });
    pending_.push_back({.key = keys_.serde()->make_value()});
    pending_.back().key->assign(key);
    return pending_.back();
  }

  void forward_pending() {
    positions_.clear();
    for (pending_row& row : std::exchange(pending_, {})) {
      try {
        forward_row(row);
      } catch (...) {
        node_->report_exception();
      }
    }
  }

  void forward_row(pending_row& row) {
    const void* const key = row.key->get();
    std::array<const void*, 2> before{};
    std::array<const void*, 2> after{};
    for (std::size_t side = 0; side < 2; ++side) {
      side_rows& rows = row.sides[side];
      if (!rows.after) {
        MOLDAU_ASSERT(readers_[side] != nullptr);
        rows.after = make_value(side);
        std::int64_t stored_ms = -1;
        if (readers_[side]->get(key, *rows.after, stored_ms)) row.timestamp_ms = std::max(row.timestamp_ms, stored_ms);
      }
      after[side] = rows.after->get();
      before[side] = rows.before ? rows.before->get() : after[side];
    }
    std::vector<header_view> headers;
    untyped_record out{.key = key, .timestamp_ms = row.timestamp_ms, .headers = row.headers->view(headers).headers};
    try {
      out.value = join_->join(key, after[0], after[1], *new_);
    } catch (...) {
      if (!state_.deletes_skipped_rows) throw;
      node_->report_exception();
    }
    if (state_.sends_old_values) {
      out.old_value = unless_skipped(*node_, [&] { return join_->join(key, before[0], before[1], *old_); });
    }
    // In a replay, an earlier run may have sent a row that this one never sees.
    if (out.value == nullptr && !join_->has_result(before[0], before[1]) && !node_->is_replaying()) return;
    next_->process(out);
  }

  std::shared_ptr<const table_join> join_;
  value_writer keys_;
  table_state state_;
  std::unique_ptr<processor> next_;
  std::unique_ptr<any_value> new_;
  std::unique_ptr<any_value> old_;
  operator_context* node_ = nullptr;
  /// By side. Each belongs to the other side's node, which is connected with the stores.
  std::array<row_reader*, 2> readers_ = {};
  /// In the order of their first updates.
  std::vector<pending_row> pending_;
  /// Indexes of `pending_`, by the key's bytes.
  std::map<std::string, std::size_t> positions_;
};

}  // namespace

bool have_shared_source(const table_position& left, const table_position& right) {
  const topology_parts& parts = left.at.in->parts();
  std::set<const node_spec*> of_left;
  std::set<const node_spec*> of_right;
  add_lineage(parts, left.at.node, of_left);
  add_lineage(parts, right.at.node, of_right);
  std::set<std::string> read;
  for (const table_position* side : {&left, &right}) {
    for (std::string& store : side->rows->stores()) read.insert(std::move(store));
  }
  // Behind another such join, a side's rows change before its update arrives, whichever ancestor the sides share.
  const bool follows_deferred_join = std::ranges::any_of(of_left, &node_spec::joins_after_record) ||
                                     std::ranges::any_of(of_right, &node_spec::joins_after_record);
  return std::ranges::any_of(of_left, [&](const node_spec* node) {
    const auto is_read = [&](const std::string& store) { return read.contains(store); };
    return of_right.contains(node) && (follows_deferred_join || std::ranges::any_of(node->stores, is_read));
  });
}

std::unique_ptr<processor> make_shared_source_side(const table_join& join, bool is_left) {
  return std::make_unique<shared_source_side>(is_left ? join.right : join.left, is_left ? 0U : 1U);
}

std::unique_ptr<processor> make_shared_source_merger(std::shared_ptr<const table_join> join, serde_ptr key,
                                                     const table_state& state, std::unique_ptr<processor> next) {
  return std::make_unique<shared_source_merger>(std::move(join), std::move(key), state, std::move(next));
}

}  // namespace moldau::streams
