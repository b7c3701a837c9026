#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "moldau/core/record.hpp"
#include "moldau/core/result.hpp"
#include "moldau/streams/values.hpp"
#include "streams/topology/value_kinds.hpp"

namespace moldau::streams {

/// The members of a type of values, by their paths.
struct value_members {
  std::vector<std::string> written = {};
  /// Those that reading keeps, which includes former names.
  std::vector<std::string> kept = {};
};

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
  /// Of one of the binding's serdes.
  [[nodiscard]] virtual value_encoding encoding_of(const any_serde& serde) const = 0;
  /// A hash of the type or schema by which a key serde writes; 0 if it has none.
  [[nodiscard]] virtual std::uint32_t key_schema_of(const any_serde& serde) const = 0;
  /// Of a serde that drops unknown members without a word. Empty for others.
  [[nodiscard]] virtual const value_members& members_of(const any_serde& serde) const = 0;
  /// The same bytes for all keys that are equal in the program, though the serde writes them differently. None if it
  /// has no such keys.
  [[nodiscard]] virtual std::optional<std::string> identity_of_key(const any_serde& serde, bytes_view key) const = 0;
  /// The record's key within a windowed key. `room` may hold it. Throws `record_refused` for a key without a window.
  [[nodiscard]] virtual const void* inner_key_of(const void* windowed_key, any_value& room) const = 0;

  /// Whether a key serde has several encodings of one key, as JSON has. Release 0.5 kept the bytes that a key came
  /// with. Now equal keys get one canonical form, unless the application has state of that release.
  [[nodiscard]] virtual bool has_ambiguous_keys() const = 0;
  [[nodiscard]] virtual bool uses_canonical_keys() const = 0;
  /// Before an application with ambiguous keys reads any record. The argument is empty without any commit.
  /// Errors: `errc::invalid_argument` if the program needs the other form.
  virtual result<void> choose_key_form(std::optional<bool> is_committed_canonical) = 0;

  /// Whether the program writes counts, or reads a topic, without naming their serde. These values are plain: counts
  /// are JSON, and a connector's records are rows. An application with commits of a release up to 0.8 keeps its counts
  /// of eight bytes, and gets whole records.
  [[nodiscard]] virtual bool has_default_values() const = 0;
  [[nodiscard]] virtual bool uses_plain_values() const = 0;
  /// Before such an application reads any record. Errors: `errc::invalid_argument` if another application of this
  /// topology needs the other form.
  virtual result<void> choose_value_form(bool is_plain) = 0;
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
