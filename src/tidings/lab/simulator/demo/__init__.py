"""A demo site for Web Push, at `/demo/`. It shows a browser's notifications, and its reports about them.

Browsers can only subscribe at their vendor's push service, on the Internet. Here, the simulator can replace
it: it decrypts messages like a browser. The page requests them and passes them to the service worker.
"""
