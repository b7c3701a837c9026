#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/export.hpp"
#include "moldau/core/result.hpp"
#include "moldau/core/serde.hpp"
#include "moldau/core/serde_context.hpp"

/// Values whose type only the two ends know: what the typed classes of Streams hand to the library below them.
///
/// A value travels as `const void*`, and a null pointer is Kafka's null. An empty `std::optional` always becomes a null
/// pointer, so code that doesn't know the type sees every null.
namespace moldau::streams {

/// Room for one value, or for none. Belongs to one thread.
class MOLDAU_API any_value {
 public:
  virtual ~any_value() = default;
  /// Null if there is none. Valid until the next change.
  [[nodiscard]] virtual const void* get() const = 0;
  /// Copies a value of the same type; null empties the room.
  virtual void assign(const void* from) = 0;
  /// Errors: the serde's; `errc::malformed` for a null that the type can't be. The room is empty then.
  virtual result<void> read(std::optional<bytes_view> from) = 0;
};

/// Turns such values into bytes and back. Shared by threads.
class MOLDAU_API any_serde {
 public:
  virtual ~any_serde() = default;
  [[nodiscard]] virtual std::unique_ptr<any_value> make_value() const = 0;
  /// Appends the bytes of `value`, which isn't null.
  virtual result<void> write(const void* value, std::vector<std::byte>& out) const = 0;
  /// Null if it isn't known.
  [[nodiscard]] virtual const std::type_info* value_type() const { return nullptr; }
  /// Whether `other` is known to write the same bytes for every value.
  [[nodiscard]] virtual bool writes_like(const any_serde& other) const { return this == &other; }
};

/// A shared serde whose type is erased.
using serde_ptr = std::shared_ptr<const any_serde>;

/// The value behind a pointer: for an optional type, null is the empty one. Null isn't allowed for other types.
template <typename T>
[[nodiscard]] const T& value_at(const void* at) {
  if constexpr (moldau::detail::is_optional<T>) {
    static const T none;
    if (at == nullptr) return none;
  }
  return *static_cast<const T*>(at);
}

/// The pointer by which a value travels.
template <typename T>
[[nodiscard]] const void* pointer_to(const T& value) {
  if constexpr (moldau::detail::is_optional<T>) {
    if (!value) return nullptr;
  }
  return &value;
}

/// Room for a `T`, for those who know the type. It keeps the memory of the value before.
template <typename T>
class value_of : public any_value {
 public:
  [[nodiscard]] const void* get() const final { return has_value_ ? pointer_to(*held_) : nullptr; }
  void assign(const void* from) final {
    has_value_ = from != nullptr;
    if (!has_value_) return;
    if (held_) {
      *held_ = *static_cast<const T*>(from);
    } else {
      held_.emplace(*static_cast<const T*>(from));
    }
  }
  result<void> read(std::optional<bytes_view> from) override {
    static_cast<void>(from);
    has_value_ = false;
    return fail(errc::malformed, "this value has no serde");
  }
  void set(T value) {
    has_value_ = true;
    held_ = std::move(value);
  }
  /// There must be one; for an optional type, an empty one is made if there is none.
  [[nodiscard]] T& value() {
    if constexpr (moldau::detail::is_optional<T>) {
      if (!has_value_) set(T());
    }
    return *held_;
  }

 protected:
  std::optional<T> held_;
  bool has_value_ = false;
};

namespace detail {

template <typename T, typename S>
class read_value final : public value_of<T> {
 public:
  explicit read_value(const S& with) : with_(with) {}
  result<void> read(std::optional<bytes_view> from) override {
    this->has_value_ = false;
    if (!from) return {};
    if constexpr (std::is_same_v<S, serde<std::string>>) {
      // As it is, into the memory that is there.
      if (!this->held_) this->held_.emplace();
      this->held_->assign(as_text(*from));
      this->has_value_ = true;
    } else {
      auto got = with_.read(*from);
      if (!got) return std::unexpected(std::move(got).error());
      this->set(*std::move(got));
    }
    return {};
  }

 private:
  const S& with_;
};

template <typename T, typename S>
inline constexpr bool has_settings = !std::is_empty_v<S> && !std::is_same_v<S, serde<T>>;

template <typename T, typename S>
class typed_serde final : public any_serde {
 public:
  explicit typed_serde(S with) : with_(std::move(with)) {}
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override {
    return std::make_unique<read_value<T, S>>(with_);
  }
  result<void> write(const void* value, std::vector<std::byte>& out) const override {
    const T& typed = *static_cast<const T*>(value);
    if constexpr (std::is_void_v<decltype(with_.write(typed, out))>) {
      with_.write(typed, out);
      return {};
    } else {
      return with_.write(typed, out);
    }
  }
  [[nodiscard]] const std::type_info* value_type() const override { return &typeid(T); }
  [[nodiscard]] bool writes_like(const any_serde& other) const override {
    return has_settings<T, S> ? this == &other : typeid(other) == typeid(typed_serde);
  }

 private:
  S with_;
};

/// The place of a serde in its application.
struct serde_binding {
  /// The topic of its context when it writes to a store.
  std::string store_topic = {};
  bool is_key = false;
  bool is_source_serde = false;
  std::vector<std::string> input_topics = {};
};

/// A serde that takes a `serde_context`. Its plain `write` is for stores.
class MOLDAU_API context_serde : public any_serde {
 public:
  /// `into` is a room of this serde.
  virtual result<void> read_in(const serde_context& place, bytes_view from, any_value& into) const = 0;

  result<void> write(const void* value, std::vector<std::byte>& out) const final {
    const auto bound = binding();
    return write_to({.topic = bound->store_topic, .is_key = bound->is_key, .is_internal = true}, value, out);
  }
  result<void> write_to(serde_context place, const void* value, std::vector<std::byte>& out) const {
    const auto bound = binding();
    place.is_source_serde = bound->is_source_serde;
    place.input_topics = bound->input_topics;
    return write_in(place, value, out);
  }
  /// Another application of the same topology may be running.
  void bind(serde_binding to) const {
    const std::lock_guard held(mutex_);
    binding_ = std::make_shared<const serde_binding>(std::move(to));
  }

 private:
  virtual result<void> write_in(const serde_context& place, const void* value, std::vector<std::byte>& out) const = 0;

  [[nodiscard]] std::shared_ptr<const serde_binding> binding() const {
    const std::lock_guard held(mutex_);
    return binding_;
  }

  mutable std::mutex mutex_;
  mutable std::shared_ptr<const serde_binding> binding_ = std::make_shared<const serde_binding>();
};

template <typename T, typename S>
class typed_context_serde final : public context_serde {
 public:
  explicit typed_context_serde(S with) : with_(std::move(with)) {}
  [[nodiscard]] std::unique_ptr<any_value> make_value() const override {
    return std::make_unique<read_value<T, S>>(with_);
  }
  result<void> read_in(const serde_context& place, bytes_view from, any_value& into) const override {
    into.assign(nullptr);
    MOLDAU_TRY_ASSIGN(T value, with_.read(from, place));
    static_cast<value_of<T>&>(into).set(std::move(value));
    return {};
  }
  [[nodiscard]] const std::type_info* value_type() const override { return &typeid(T); }
  [[nodiscard]] bool writes_like(const any_serde& other) const override {
    return has_settings<T, S> ? this == &other : typeid(other) == typeid(typed_context_serde);
  }

 private:
  result<void> write_in(const serde_context& place, const void* value, std::vector<std::byte>& out) const override {
    return with_.write(*static_cast<const T*>(value), out, place);
  }

  S with_;
};

}  // namespace detail

/// `T` can be written to a topic or a store without a serde being given.
template <typename T>
concept has_serde = requires { requires serde_for<serde<T>, T>; };

/// Erases the type of a serde of `T`.
template <typename T, serde_for<T> S = serde<T>>
[[nodiscard]] serde_ptr make_serde(S with = {}) {
  if constexpr (serde_with_context<S, T>) {
    return std::make_shared<detail::typed_context_serde<T, S>>(std::move(with));
  } else {
    return std::make_shared<detail::typed_serde<T, S>>(std::move(with));
  }
}

namespace detail {

template <typename T>
[[nodiscard]] serde_ptr serde_if_any() {
  if constexpr (has_serde<T>) {
    return make_serde<T>();
  } else {
    return nullptr;
  }
}

}  // namespace detail

}  // namespace moldau::streams
