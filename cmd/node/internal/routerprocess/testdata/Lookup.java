// Prints the address of each argument, or "unknown".
class Lookup {
	public static void main(String[] names) {
		for (String name : names) {
			try {
				System.out.println(java.net.InetAddress.getByName(name).getHostAddress());
			} catch (java.net.UnknownHostException e) {
				System.out.println("unknown");
			}
		}
	}
}
