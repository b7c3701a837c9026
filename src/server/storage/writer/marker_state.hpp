#pragma once

#include <cstdint>

#include "core/base/assert.hpp"
#include "moldau/core/ids.hpp"
#include "server/storage/journal/format.hpp"

namespace moldau::storage {

/// The life cycle of a log's journal marker. Every transition asserts the state that it starts from.
///
///     absent -> wanted -> creating -> unused -> in_use -> removing -> absent
///
/// A roll takes `wanted` back to `absent`, and so does a full disk `creating`. An unused marker can be removed too.
class marker_state {
 public:
  /// Whether the marker's file is durable, and not known to be removed.
  [[nodiscard]] bool exists() const { return is_usable() || phase_ == phase::removing; }
  [[nodiscard]] bool exists_for(offset segment_base) const { return exists() && marker_.segment_base == segment_base; }
  [[nodiscard]] bool is_wanted() const { return phase_ == phase::wanted; }
  /// Whether the journal has entries for that segment, and may get more.
  [[nodiscard]] bool is_in_use_for(offset segment_base) const {
    return phase_ == phase::in_use && marker_.segment_base == segment_base;
  }
  [[nodiscard]] const journal_marker& marker() const {
    MOLDAU_ASSERT(exists());
    return marker_;
  }

  /// Asks the log's next write to create a marker, unless there is one.
  void request() {
    MOLDAU_ASSERT(phase_ != phase::creating && phase_ != phase::removing);
    if (phase_ == phase::absent) phase_ = phase::wanted;
  }
  void cancel_request() { change(phase::wanted, phase::absent); }

  void begin_creation(const journal_marker& marker) {
    change(phase::wanted, phase::creating);
    marker_ = marker;
  }
  void end_creation(bool is_durable) { change(phase::creating, is_durable ? phase::unused : phase::absent); }

  /// Returns the id for an entry of that segment.
  [[nodiscard]] std::uint64_t use_for(offset segment_base) {
    // Journal rule 2: a marker is durable before its first entry.
    MOLDAU_ASSERT(is_usable() && marker_.segment_base == segment_base);
    phase_ = phase::in_use;
    return marker_.id;
  }

  void begin_removal() {
    MOLDAU_ASSERT(is_usable());
    phase_ = phase::removing;
  }
  void end_removal() { change(phase::removing, phase::absent); }

 private:
  enum class phase : std::uint8_t { absent, wanted, creating, unused, in_use, removing };

  [[nodiscard]] bool is_usable() const { return phase_ == phase::unused || phase_ == phase::in_use; }
  void change(phase from, phase to) {
    MOLDAU_ASSERT(phase_ == from);
    phase_ = to;
  }

  phase phase_ = phase::absent;
  journal_marker marker_;
};

}  // namespace moldau::storage
