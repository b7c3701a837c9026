#pragma once

#include <unistd.h>

#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"
#include "python/binding/object.hpp"

/// Makes C++ functions callable from Python, with positional arguments. C++ objects travel as opaque handles.
namespace moldau::python {

template <typename T>
[[nodiscard]] object make_handle(T value) {
  auto owned = std::make_unique<T>(std::move(value));
  object out = object::steal(PyCapsule_New(owned.get(), typeid(T).name(), [](PyObject* capsule) {
    delete static_cast<T*>(PyCapsule_GetPointer(capsule, typeid(T).name()));
  }));
  static_cast<void>(owned.release());
  return out;
}

struct unless_forked {
  pid_t process = ::getpid();
  template <typename T>
  void operator()(T* owned) const {
    if (process == ::getpid()) delete owned;
  }
};
/// Owns an object with threads. A forked child doesn't have those threads, so it must not wait for them in a
/// destructor.
template <typename T>
using process_ptr = std::unique_ptr<T, unless_forked>;

/// Converts an argument. Any type without a specialisation is a handle.
template <typename T>
struct argument {
  static T& from(const object& given) {
    void* const found = PyCapsule_GetPointer(given.get(), typeid(T).name());
    if (found == nullptr) throw_python_error();
    return *static_cast<T*>(found);
  }
};
template <>
struct argument<object> {
  static object from(const object& given) { return given; }
};
template <>
struct argument<bool> {
  static bool from(const object& given) { return given.is_true(); }
};
template <>
struct argument<std::int64_t> {
  static std::int64_t from(const object& given) { return given.integer(); }
};
template <>
struct argument<std::string> {
  static std::string from(const object& given) { return std::string(given.text()); }
};
template <typename T>
struct argument<std::optional<T>> {
  static std::optional<T> from(const object& given) {
    return given.is_none() ? std::nullopt : std::optional<T>(argument<T>::from(given));
  }
};
template <typename T>
struct argument<std::vector<T>> {
  static std::vector<T> from(const object& given) {
    std::vector<T> out;
    for (const object& item : given.items()) out.push_back(argument<T>::from(item));
    return out;
  }
};
template <typename A, typename B>
struct argument<std::pair<A, B>> {
  static std::pair<A, B> from(const object& given) {
    const std::vector<object> both = given.items();
    if (both.size() != 2) throw std::invalid_argument("expected a pair");
    return {argument<A>::from(both[0]), argument<B>::from(both[1])};
  }
};
template <typename Order>
struct argument<std::map<std::string, std::string, Order>> {
  static std::map<std::string, std::string, Order> from(const object& given) {
    const auto pairs = argument<std::vector<std::pair<std::string, std::string>>>::from(given.attribute("items")());
    return {pairs.begin(), pairs.end()};
  }
};

using text_headers = std::vector<std::pair<std::string, std::optional<std::string>>>;

/// Returns the value, or throws the error so that it becomes a `StreamsError`.
template <typename T>
T value_or_throw(result<T> outcome) {
  if (!outcome) throw streams::record_refused(outcome.error().code, outcome.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(outcome);
}

/// In a catch block: raises the exception in Python.
void raise_current_exception() noexcept;

template <typename Result, typename... Parameters>
PyObject* call_from_python(Result (*function)(Parameters...), PyObject* const* given, Py_ssize_t count) {
  try {
    if (count != sizeof...(Parameters)) throw std::invalid_argument("wrong number of arguments");
    return [&]<std::size_t... index>(std::index_sequence<index...>) {
      const auto call = [&] {
        return function(argument<std::remove_cvref_t<Parameters>>::from(object::borrow(given[index]))...);
      };
      if constexpr (std::is_void_v<Result>) {
        call();
        return none().release();
      } else if constexpr (std::is_same_v<Result, object>) {
        return call().release();
      } else {
        return make_handle(call()).release();
      }
    }(std::index_sequence_for<Parameters...>());
  } catch (...) {
    raise_current_exception();
    return nullptr;
  }
}

/// The functions of the module `moldau._native`. `python/moldau/_native.pyi` describes them.
class module_functions {
 public:
  template <auto function>
  void add(const char* name) {
    add(name,
        [](PyObject*, PyObject* const* given, Py_ssize_t count) { return call_from_python(function, given, count); });
  }
  /// Ends the list.
  [[nodiscard]] PyMethodDef* finish();

 private:
  void add(const char* name, PyObject* (*function)(PyObject*, PyObject* const*, Py_ssize_t));

  std::vector<PyMethodDef> all_;
};

void bind_aggregates(module_functions& to);
void bind_application(module_functions& to);
void bind_avro(module_functions& to);
void bind_builder(module_functions& to);
void bind_codecs(module_functions& to);
void bind_driver(module_functions& to);
void bind_joins(module_functions& to);
void bind_processors(module_functions& to);
void bind_steps(module_functions& to);

}  // namespace moldau::python
