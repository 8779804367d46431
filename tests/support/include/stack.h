/* Measures how much stack a function uses. */
#ifndef QUORATE_TESTS_STACK_H
#define QUORATE_TESTS_STACK_H

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#define STACK (256 * 1024)
#define GUARD (4 * 1024 * 1024)

static size_t stack_used(void *(*code)(void *))
{
	char *memory = mmap(NULL, GUARD + STACK, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	char *stack = memory + GUARD;
	pthread_attr_t attributes;
	pthread_t thread;
	size_t untouched = 0;

	mprotect(stack, STACK, PROT_READ | PROT_WRITE);
	memset(stack, 0x5a, STACK);
	pthread_attr_init(&attributes);
	pthread_attr_setstack(&attributes, stack, STACK);
	pthread_create(&thread, &attributes, code, NULL);
	pthread_join(thread, NULL);
	while (untouched < STACK && stack[untouched] == 0x5a) {
		untouched++;
	}
	munmap(memory, GUARD + STACK);
	return STACK - untouched;
}

static void *do_nothing(void *argument)
{
	return argument;
}

static void print_stack_use(void *(*code)(void *))
{
	/* A thread needs some for itself. */
	size_t own = stack_used(do_nothing);
	size_t used = stack_used(code) - own;

	fprintf(stderr, "stack: %zu bytes\n", used);
	printf("%s\n", used <= 16 * 1024 ? "16 KiB or less" : "more than 16 KiB");
}

#endif
