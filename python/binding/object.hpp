#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/core/bytes.hpp"
#include "moldau/core/record.hpp"
#include "moldau/streams/processor.hpp"
#include "python/binding/gil.hpp"

/// Python's objects in C++. Every function here needs the GIL, and throws `python_error` if Python raises.
namespace moldau::python {

/// A reference to a Python object, or none. It may be copied and destroyed without the GIL, which it then takes.
class object {
 public:
  object() = default;
  /// Takes over the result of a function of the C API; throws if that is null.
  [[nodiscard]] static object steal(PyObject* reference);
  [[nodiscard]] static object borrow(PyObject* reference);
  object(const object& other);
  object(object&& other) noexcept : raw_(std::exchange(other.raw_, nullptr)) {}
  object& operator=(object other) noexcept {
    std::swap(raw_, other.raw_);
    return *this;
  }
  ~object() {
    if (raw_ != nullptr) drop();
  }

  explicit operator bool() const { return raw_ != nullptr; }
  [[nodiscard]] PyObject* get() const { return raw_; }
  [[nodiscard]] PyObject* release() { return std::exchange(raw_, nullptr); }

  [[nodiscard]] bool is_none() const { return raw_ == Py_None; }
  [[nodiscard]] bool is_true() const;
  [[nodiscard]] bool is_instance(const object& type) const;
  [[nodiscard]] object attribute(const char* name) const;
  /// Of a `str`, as UTF-8, or of `bytes`. Valid as long as the object.
  [[nodiscard]] std::string_view text() const;
  [[nodiscard]] std::int64_t integer() const;
  /// The next item of an iterator; none at its end.
  [[nodiscard]] object next() const;
  [[nodiscard]] std::vector<object> items() const;
  [[nodiscard]] std::string type_name() const;

  template <typename... Objects>
  object operator()(const Objects&... arguments) const {
    return steal(PyObject_CallFunctionObjArgs(raw_, arguments.get()..., nullptr));
  }

 private:
  void drop() noexcept;

  PyObject* raw_ = nullptr;
};

/// A Python exception on its way through the engine. Its text is the traceback.
class python_error final : public streams::record_refused {
 public:
  python_error(errc code, std::string traceback, object exception)
      : record_refused(code, std::move(traceback)), exception_(std::move(exception)) {}
  [[nodiscard]] const object& exception() const { return exception_; }

 private:
  object exception_;
};

/// Throws the exception that Python has just raised.
[[noreturn]] void throw_python_error();
/// Checks the status of a function of the C API.
inline int checked(int status) {
  if (status < 0) throw_python_error();
  return status;
}

/// The Python classes and functions that the binding uses: the names of `moldau.streams._support`.
struct support {
  object decimal;
  /// The subclass of it for JSON's numbers.
  object json_number;
  object windowed;
  object deletion;
  object describe_exception;
  object make_error;
  object deep_copy;
  object to_epoch_ms;
};
/// Set when the package is imported, and never destroyed.
[[nodiscard]] support& python_support();

[[nodiscard]] object none();
[[nodiscard]] object make_bool(bool value);
[[nodiscard]] object make_int(std::int64_t value);
/// Raises for invalid UTF-8.
[[nodiscard]] object make_str(std::string_view text);
/// For messages, which may quote any bytes.
[[nodiscard]] object make_message(std::string_view text);
/// Null becomes None.
[[nodiscard]] object make_bytes(std::optional<std::string_view> bytes);
[[nodiscard]] object make_bytes_of(std::optional<bytes_view> bytes);
[[nodiscard]] object make_tuple(std::initializer_list<object> items);
[[nodiscard]] object make_list();
void append(const object& list, const object& item);
/// A list of pairs of name and value.
[[nodiscard]] object make_headers(std::span<const header_view> headers);

}  // namespace moldau::python
