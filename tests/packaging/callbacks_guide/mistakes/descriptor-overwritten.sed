# The descriptor of the SDK is stored over that of votequorum.
# Message: whenever its descriptor is readable
s/&ready\[1\].fd/\&ready[0].fd/
s/{.events = POLLIN}};/{.fd = -1, .events = POLLIN}};/
