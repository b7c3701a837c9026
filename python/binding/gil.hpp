#pragma once

// One module serves Python 3.15 and all later versions.
#define Py_LIMITED_API 0x030F0000
#include <Python.h>

/// The interpreter's lock. Only stream threads and Python's own threads ever take it, and every call that waits for the
/// engine releases it first. So the engine's I/O and query threads never wait for Python.
namespace moldau::python {

/// Holds the GIL, on any thread and at any depth. Within a batch, the thread keeps it until `end_gil_batch`.
/// Throws `streams::record_refused` once Python has shut down.
class with_gil {
 public:
  with_gil();
  with_gil(const with_gil&) = delete;
  with_gil& operator=(const with_gil&) = delete;
  ~with_gil();

 private:
  bool releases_ = false;
  PyGILState_STATE before_ = PyGILState_LOCKED;
};

/// Releases the GIL, which the thread must hold.
class without_gil {
 public:
  without_gil();
  without_gil(const without_gil&) = delete;
  without_gil& operator=(const without_gil&) = delete;
  ~without_gil();

 private:
  bool was_in_batch_;
  bool had_batch_gil_;
  PyThreadState* state_;
};

/// A batch takes the GIL only when it first needs it, so native steps run without it.
void begin_gil_batch();
void end_gil_batch();

/// Engine threads that call Python get the calling thread's signal mask, as Python's own threads would. Needs the GIL.
void remember_signal_mask();

/// Whether the engine started this thread. Call it with the GIL.
[[nodiscard]] bool is_engine_thread();

}  // namespace moldau::python
