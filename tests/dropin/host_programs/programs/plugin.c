/* A plugin that is linked with the library, for a program that is not: plugins.c. */
#include "../each_service.h"

static service_t service;
static pthread_t listener;

static volatile bool stopped;

static void cause_and_dispatch_event(void)
{
#ifdef NCS_DISPATCH_ONE
	/*
	 * service_dispatch() would also run the callbacks of the other plugin, which could be unloaded
	 * meanwhile: NCS_Deregister() does not wait for ncs_dispatch() in another thread.
	 */
	NCS_HANDLE handle;

	if (NCS_Register("event", report_epoch, &handle) == NCS_SUCCESS) {
		ncs_dispatch(handle, NCS_DISPATCH_ONE);
	}
#else
	service_track(service);
	service_dispatch(service);
#endif
}

static void *dispatch_until_stopped(void *unused)
{
	while (!stopped) {
		cause_and_dispatch_event();
	}
	return unused;
}

void plugin_start(void);
bool plugin_use(void);
void plugin_listen(void);
void plugin_stop(void);

void plugin_start(void)
{
	name_library(SERVICE_SYMBOL);
}

bool plugin_use(void)
{
	service_t own;

	return service_open(&own) == SERVICE_OK && service_call(own) == SERVICE_OK &&
	       service_close(own) == SERVICE_OK;
}

void plugin_listen(void)
{
	service = opened();
	listener = thread(dispatch_until_stopped, NULL);
}

void plugin_stop(void)
{
	stopped = true;
	pthread_join(listener, NULL);
	service_close(service);
}
