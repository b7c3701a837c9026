#pragma once

#include "moldau/core/record.hpp"

namespace moldau::streams {

/// For a language binding whose functions run in an interpreter. Every stream thread calls the same object.
class interpreter_hooks {
 public:
  virtual ~interpreter_hooks() = default;
  /// The thread runs the topology's functions from now until `end_batch`, and doesn't return to its event loop. So the
  /// interpreter's lock can be taken once for all these records.
  virtual void begin_batch() = 0;
  virtual void end_batch() = 0;
  /// The record about which this thread asks the error policy next; null once the policy has decided.
  virtual void set_failed_record(const record_view* record) = 0;
};

/// A batch that lasts as long as this object. `hooks` may be null.
class interpreter_batch {
 public:
  explicit interpreter_batch(interpreter_hooks* hooks) : hooks_(hooks) {
    if (hooks_ != nullptr) hooks_->begin_batch();
  }
  interpreter_batch(const interpreter_batch&) = delete;
  interpreter_batch& operator=(const interpreter_batch&) = delete;
  ~interpreter_batch() {
    if (hooks_ != nullptr) hooks_->end_batch();
  }

 private:
  interpreter_hooks* hooks_;
};

}  // namespace moldau::streams
