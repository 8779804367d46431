# The program deregisters for good when another node fails.
# Message: again after NCS_Deregister
s/if (members == 0) {/if (failed != 0) {\n        NCS_Deregister(handle);\n    } else &/
