# Ends while the library's thread is about to run a Python callback, which ends that thread.
import ctypes
import sys

sdk = ctypes.CDLL("libncssdk.so.1")
arguments = [ctypes.c_uint32] * 5
callback = ctypes.CFUNCTYPE(None, *arguments)(lambda *view: None)
handle = ctypes.c_uint32()
sys.exit(sdk.NCS_Register(b"exit", callback, ctypes.byref(handle)))
