// Prints the IPv4 address of each argument, or "unknown".
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>

int main(int count, char **names) {
	for (int i = 1; i < count; i++) {
		struct addrinfo *found;
		puts(getaddrinfo(names[i], NULL, NULL, &found) ? "unknown" : inet_ntoa(((struct sockaddr_in *)found->ai_addr)->sin_addr));
	}
}
