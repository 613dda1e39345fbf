"""The forms for signing up and for a new address."""

from django import forms
from django.contrib.auth.models import User


class AddressForm(forms.Form):
    """A customer's address, which is also their username."""

    email = forms.EmailField(max_length=150)

    def clean_email(self) -> str:
        """Reject an address that has an account."""
        email = self.cleaned_data["email"]
        if User.objects.filter(username__iexact=email).exists():
            raise forms.ValidationError("This address already has an account.")
        return email


class SignupForm(AddressForm):
    """A new customer."""

    name = forms.CharField(max_length=150)
    password = forms.CharField(min_length=8, strip=False, widget=forms.PasswordInput)

    def save(self) -> User:
        """Create the account."""
        fields = self.cleaned_data
        email = fields["email"]
        return User.objects.create_user(email, email, fields["password"], first_name=fields["name"])
