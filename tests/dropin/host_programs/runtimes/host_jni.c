/* What Host.java does in native code. */
#define SERVICE "services/votequorum.h"
#include "../each_service.h"

#include <jni.h>

static __thread JNIEnv *environment;

static void call_java(void)
{
	jclass host = (*environment)->FindClass(environment, "Host");
	jmethodID method = (*environment)->GetStaticMethodID(environment, host, "onEvent", "()V");

	(*environment)->CallStaticVoidMethod(environment, host, method);
	(*environment)->DeleteLocalRef(environment, host);
}

JNIEXPORT jint JNICALL Java_Host_use(JNIEnv *env, jclass class, jint times);

JNIEXPORT jint JNICALL Java_Host_use(JNIEnv *env, jclass class, jint times)
{
	service_t service = opened();
	jint failed = 0;

	(void)class;
	environment = env;
	on_event = call_java;
	for (jint i = 0; i < times; i++) {
		failed += service_call(service) != SERVICE_OK || service_track(service) != SERVICE_OK ||
			  service_dispatch(service) != SERVICE_OK;
	}
	return failed + (service_close(service) != SERVICE_OK);
}
